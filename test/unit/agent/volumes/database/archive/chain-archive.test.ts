import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { LogArchives } from '#agent/volumes/database/archive/log-archives.ts';
import { segmentsIn } from '#agent/volumes/database/postgres/segments.ts';
import { systemClock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { AssignedVolume, RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { LogBatch } from '#proto/types/volumes/stored-backup.ts';

const KEY = { volume: 'data', chainId: 'a' };
const stamp = { uid: 'u', generation: 1 };
const SEGMENT_BYTES = 4_096;

function volumeWith(chainId: string): AssignedVolume {
  const chain = { id: chainId, nodeId: 'n' as NodeId, stamp, sinceMs: 0 };
  const claim = { state: 'async', term: 1, sinceMs: 0 } as const;
  return {
    ...{ id: 'data', users: [], data: { stamp, state: 'ready' } },
    settings: { 'shoal.volume.database': 'postgres', 'shoal.backup.repository': '/backups' },
    log: { kind: 'postgres', serviceId: 's' as ServiceId, chain, claim, copies: [] },
  };
}

function nameOf(number: number): string {
  return String(number).padStart(24, '0');
}

/** A chain's directory, and a repository that records what it gets. */
class Lab {
  readonly folder = mkdtempSync(join(tmpdir(), 'shoal-test-archive-'));
  readonly saved: (LogBatch & { readonly files: Record<string, string> })[] = [];
  forgotten = 0;
  nowMs = 1_000;
  isCaughtUp = true;
  failure: Error | undefined;
  freeBytes = 2 ** 40;
  archives = this.#open();

  constructor(t: ExecutionContext) {
    mkdirSync(join(this.folder, 'log'));
    t.teardown(async () => {
      await this.archives[Symbol.asyncDispose]();
      rmSync(this.folder, { recursive: true });
    });
  }

  /** Leaves these segments in the directory, the last one unfinished. */
  has(...numbers: number[]): void {
    for (const file of readdirSync(join(this.folder, 'log'))) rmSync(join(this.folder, 'log', file));
    for (const number of numbers) {
      const file = `${nameOf(number)}${number === numbers.at(-1) ? '.partial' : ''}`;
      writeFileSync(join(this.folder, 'log', file), `${number}`.padEnd(SEGMENT_BYTES, '\0'));
    }
  }

  async upload(chainId = 'a'): Promise<LogBatch | undefined> {
    this.nowMs += 1_000;
    this.archives.assign(KEY, volumeWith(chainId));
    await this.archives.upload('data');
    return this.saved.at(-1);
  }

  async restart(): Promise<void> {
    await this.archives[Symbol.asyncDispose]();
    this.archives = this.#open();
  }

  #open(): LogArchives {
    const logPath = join(this.folder, 'log');
    const access = { clusterId: 'c', epoch: 1, hasBackups: true } as RepositoryAccess;
    return new LogArchives({
      folders: {
        ...{ folderOf: () => this.folder, logPathOf: () => logPath, segments: () => segmentsIn(logPath) },
        freeBytes: async () => this.freeBytes,
      },
      repositories: {
        saveBatch: async (_access, batch, source) => {
          if (this.failure) throw this.failure;
          const files = readdirSync(source).map((file) => [file, readFileSync(join(source, file), 'utf8')]);
          this.saved.push({ ...batch, files: Object.fromEntries(files) });
        },
        forgetSuperseded: async () => void this.forgotten++,
      },
      accessOf: async () => access,
      catchUp: async () => this.isCaughtUp,
      onChange: () => undefined,
      clock: { ...systemClock, wallMs: () => this.nowMs },
      log: { warn: () => undefined } as unknown as Log,
    });
  }
}

test('archive: a snapshot has the unfinished segment, and names only a time at which the follower had all commits', async (t) => {
  const lab = new Lab(t);
  lab.has(1, 2);
  t.like(await lab.upload(), { number: 1, untilMs: 2_000, lastFile: nameOf(2) });
  t.is(lab.saved[0]?.files[`${nameOf(2)}.partial`], '2'.padEnd(SEGMENT_BYTES, '\0'));
  lab.isCaughtUp = false;
  lab.has(1, 2, 3);
  t.like(await lab.upload(), { number: 1, untilMs: 2_000, lastFile: nameOf(3) });
  t.deepEqual(readdirSync(lab.folder).sort(), ['archive.json', 'log']);
});

test('archive: a full batch frees its segments, and the next begins with the last two, also after a restart', async (t) => {
  const lab = new Lab(t);
  lab.freeBytes = 16 * SEGMENT_BYTES;
  lab.has(1, 2, 3, 4);
  await lab.upload();
  t.is(lab.archives.needsFrom(KEY), nameOf(3));
  await lab.restart();
  t.like(await lab.upload(), { number: 2, fromMs: 2_000 });
  t.deepEqual(Object.keys(lab.saved.at(-1)?.files ?? {}), [nameOf(3), `${nameOf(4)}.partial`]);
});

test('archive: after log was dropped, it says so, and leaves a number out', async (t) => {
  const lab = new Lab(t);
  lab.has(1, 2);
  await lab.upload();
  lab.failure = new Error('no route');
  lab.has(5, 6);
  await t.throwsAsync(lab.upload(), { message: 'no route' });
  t.like(lab.archives.reportOf(KEY), { error: 'no route', hasDropped: true, untilMs: 2_000 });
  lab.failure = undefined;
  t.like(await lab.upload(), { number: 3, fromMs: lab.archives.reportOf(KEY)?.sinceMs });
  t.like(lab.archives.reportOf(KEY), { error: undefined, hasDropped: undefined, untilMs: 4_000 });
});

test('archive: a chain that has ended stays until its rest is uploaded', async (t) => {
  const lab = new Lab(t);
  lab.has(1, 2);
  await lab.upload();
  lab.has(1, 2, 3);
  lab.failure = new Error('no route');
  await t.throwsAsync(lab.upload('b'));
  t.is(lab.archives.needsFrom(KEY), nameOf(1));
  lab.failure = undefined;
  t.like(await lab.upload('b'), { lastFile: nameOf(3), untilMs: 2_000 });
  t.deepEqual([lab.archives.needsFrom(KEY), lab.forgotten], [undefined, 1]);
});
