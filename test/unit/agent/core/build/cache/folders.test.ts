import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { CacheFolders, type CacheRequest, type UsedCaches } from '#agent/core/build/cache/folders.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

type Wanted = Partial<CacheRequest>;

interface Caches {
  readonly root: string;
  use(wanted: readonly Wanted[], signal?: AbortSignal): Promise<UsedCaches>;
  /** Uses a cache for one instruction that adds a file. Returns the files that the instruction found. */
  instruction(wanted: Wanted, file: string): Promise<string[]>;
}

/** The tests' user owns the folders, so that they need no privileges. */
function ownWithMode(mode: number): CacheRequest['attributes'] {
  const { uid, gid } = userInfo();
  return { uid, gid, mode };
}

function openCaches(t: ExecutionContext): Caches {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-test-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  const root = join(folder, 'caches');
  const caches = new CacheFolders(root, { clock: new VirtualClock() });
  const usual = { id: 'id', sharing: 'shared', attributes: ownWithMode(0o755) } as const;
  const use: Caches['use'] = (wanted, signal = new AbortController().signal) =>
    caches.use(
      wanted.map((one) => ({ ...usual, ...one })),
      signal,
    );
  const instruction: Caches['instruction'] = async (wanted, file) => {
    using used = await use([wanted]);
    const found = readdirSync(used.paths.join());
    writeFileSync(join(used.paths.join(), file), '');
    return found;
  };
  return { root, use, instruction };
}

const LOCKED = { sharing: 'locked' } as const;

test('cache mount: has exactly the wanted mode, and is not locked after a failure', async (t) => {
  const { root, use } = openCaches(t);
  const wanted = [{ ...LOCKED, attributes: ownWithMode(0o777) }];
  writeFileSync(root, 'a file in place of the folder');
  await t.throwsAsync(use(wanted));
  rmSync(root);
  using used = await use(wanted);
  t.is(statSync(used.paths.join()).mode & 0o777, 0o777);
});

test('locked: a cancelled build stops waiting', async (t) => {
  const { use } = openCaches(t);
  using _held = await use([LOCKED]);
  const cancelled = new AbortController();
  const waiting = use([LOCKED], cancelled.signal);
  cancelled.abort(new Error('cancelled'));
  await t.throwsAsync(waiting, { message: 'cancelled' });
});

test('one id twice in an instruction: both mounts get the same folder, whatever their sharing', async (t) => {
  const { use } = openCaches(t);
  for (const sharing of ['locked', 'private', 'shared'] as const) {
    using used = await use([{ sharing }, LOCKED]);
    t.is(used.paths[0], used.paths[1]);
  }
});

test('locked: instructions that name two caches in opposite order run one after the other', async (t) => {
  const { use } = openCaches(t);
  let running = 0;
  const instruction = async (ids: readonly string[]): Promise<number> => {
    using _used = await use(ids.map((id) => ({ ...LOCKED, id })));
    const together = ++running;
    await new Promise(setImmediate);
    running--;
    return together;
  };
  t.deepEqual(
    await Promise.all([instruction(['a', 'b']), instruction(['b', 'a']), instruction(['a', 'b'])]),
    [1, 1, 1],
  );
});

test('locked: an instruction that waits for one cache does not hold its others', async (t) => {
  const { use } = openCaches(t);
  const [a, b] = ['a', 'b'].map((id) => ({ ...LOCKED, id })) as [Wanted, Wanted];
  const held = await use([b]);
  const waiting = use([a, b]);
  (await use([a]))[Symbol.dispose]();
  held[Symbol.dispose]();
  using used = await waiting;
  t.is(used.paths.length, 2);
});

test('private and locked: no other instruction gets the folder meanwhile', async (t) => {
  const { use } = openCaches(t);
  for (const sharing of ['private', 'locked'] as const) {
    using own = await use([{ id: sharing, sharing }]);
    using first = await use([{ id: sharing }]);
    using second = await use([{ id: sharing }]);
    using third = await use([{ id: sharing, sharing: 'private' }]);
    t.deepEqual(first.paths, second.paths);
    t.is(new Set([own, first, third].flatMap(({ paths }) => paths)).size, 3);
  }
});

test('seed: is complete before any instruction starts, is copied again after a failure, and names the cache', async (t) => {
  const { instruction } = openCaches(t);
  const seedOf = (hash: string, isBroken = false): Wanted => {
    const copyTo = async (folder: string): Promise<void> => {
      await new Promise(setImmediate);
      mkdirSync(join(folder, isBroken ? 'part' : hash));
      if (isBroken) throw new Error('disk full');
    };
    return { seed: { hash, copyTo } };
  };
  await t.throwsAsync(instruction(seedOf('one', true), 'x'), { message: 'disk full' });
  const found = await Promise.all([instruction(seedOf('one'), 'x'), instruction(seedOf('one'), 'x')]);
  t.deepEqual(
    found.flat().filter((name) => name !== 'x'),
    ['one', 'one'],
  );
  t.deepEqual(await instruction(seedOf('two'), 'y'), ['two']);
  t.deepEqual(await instruction({ attributes: ownWithMode(0o700) }, 'y'), []);
});

test('no-cache: a build begins with an empty cache, and its later instructions and builds keep the new content', async (t) => {
  const { instruction } = openCaches(t);
  await instruction({}, 'old');
  const emptied = new Set<string>();
  t.deepEqual(await instruction({ emptied }, 'a'), []);
  t.deepEqual(await instruction({ emptied }, 'b'), ['a']);
  t.deepEqual(await instruction({}, 'c'), ['a', 'b']);
});

test('no-cache: a running instruction of another build keeps its files, which no later instruction gets', async (t) => {
  const { use, instruction } = openCaches(t);
  await instruction({}, 'old');
  const running = await use([LOCKED]);
  t.deepEqual(await instruction({ ...LOCKED, emptied: new Set() }, 'new'), []);
  t.deepEqual(readdirSync(running.paths.join()), ['old']);
  running[Symbol.dispose]();
  t.deepEqual(await instruction({}, 'x'), ['new']);
});
