import { mkdirSync, mkdtempDisposableSync, statSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import type { ContainerSummary } from '#agent/core/engine.ts';
import { mountWritesOf } from '#agent/exec/container/mount-writes.ts';

const HOUR_MS = 3_600_000;
const clock = { timer: () => () => undefined };

/** Returns what is found in a mount of a container that has started this long after its files were created. */
async function writesIn(fill: (top: string) => void, afterMs: number, mount: object = {}) {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'writes-'));
  fill(folder.path);
  const StartedAt = new Date(statSync(folder.path).mtimeMs + afterMs).toISOString();
  const mounts = [{ type: 'volume', source: folder.path, destination: '/data', rw: true, ...mount }];
  return await mountWritesOf({ mounts, state: { StartedAt } } as unknown as ContainerSummary, clock);
}

function writeLater(path: string, text: string): void {
  writeFileSync(path, text);
  const later = new Date(Date.now() + 2 * HOUR_MS);
  utimesSync(path, later, later);
}

test('mount writes: a file at any depth counts, also one that was unpacked with an old date', async (t) => {
  const fill = (top: string): void => {
    mkdirSync(join(top, '18/docker'), { recursive: true });
    writeFileSync(join(top, '18/docker/rows'), '1');
    if (statSync(top).birthtimeMs > 0) utimesSync(join(top, '18/docker/rows'), 1, 1);
  };
  t.deepEqual(await writesIn(fill, -HOUR_MS), [{ target: '/data', wasEmpty: true, hasNewDirectory: true }]);
  t.deepEqual(await writesIn(fill, -HOUR_MS, { rw: false }), []);
  t.deepEqual(await writesIn(fill, -HOUR_MS, { subpath: '17' }), []);
});

test('mount writes: directories, links and unchanged files do not count', async (t) => {
  const prepare = (top: string): void => {
    mkdirSync(join(top, 'docker'));
    symlinkSync(import.meta.filename, join(top, 'mysql.sock'));
  };
  t.deepEqual(await writesIn(prepare, -HOUR_MS), []);
  t.deepEqual(await writesIn((top) => writeFileSync(join(top, 'rows'), '1'), HOUR_MS), []);
});

test('mount writes: a mount was empty if its older files have no content', async (t) => {
  const beside = (old: string) => (top: string) => {
    writeFileSync(join(top, 'old'), old);
    writeLater(join(top, 'pid'), '');
  };
  t.deepEqual(await writesIn(beside('rows'), HOUR_MS), [{ target: '/data', wasEmpty: false }]);
  t.deepEqual(await writesIn(beside(''), HOUR_MS), [{ target: '/data', wasEmpty: true }]);
});

test('mount writes: a directory is new by its birth, not because its only file is', async (t) => {
  const fill = (top: string): void => {
    mkdirSync(join(top, 'pg_stat'));
    writeLater(join(top, 'pg_stat/pgstat.stat'), '1');
  };
  t.deepEqual(await writesIn(fill, HOUR_MS), [{ target: '/data', wasEmpty: false }]);
});
