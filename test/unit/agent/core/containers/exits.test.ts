import test from 'ava';
import { Container, type ContainerStorage } from '#agent/core/containers/container.ts';
import { ExitHandler } from '#agent/core/containers/exits.ts';
import { type ContainerSpec, NEW_RUN } from '#agent/core/containers/record.ts';
import { ContainerIo } from '#agent/core/execs/io.ts';

const END = { code: 3, atMs: Date.parse('2026-01-01T00:00:05Z') };

/** Returns a running container and the part of the engine that handles its exit. */
function running(overrides: Partial<ContainerStorage>, { kills = 0, isMarked = false } = {}) {
  const reported: string[] = [];
  const io = new ContainerIo({ stdinOnce: false });
  const spec = { id: 'a'.repeat(64), name: 'one', config: {}, hostConfig: {} } as unknown as ContainerSpec;
  const run = { ...NEW_RUN, status: 'running', startedAt: '2026-01-01T00:00:00Z' } as const;
  const storage: ContainerStorage = {
    write: () => undefined,
    committed: async () => undefined,
    commitSync: () => undefined,
    ...overrides,
  };
  const container = new Container({ spec, run }, { io, storage });
  const note = (what: string) => (): void => void reported.push(what);
  const starter = {
    cgroup: () => ({ oomKills: () => kills, memoryLimitHits: () => 0 }),
    releaseResources: async () => note('cleared')(),
  };
  const parts = {
    runtime: { hasOomKill: () => isMarked },
    events: { emit: (_type: string, action: string) => reported.push(action) },
    log: { error: note('error') },
  };
  const exits = new ExitHandler(parts as unknown as ConstructorParameters<typeof ExitHandler>[0], {
    starter: starter as unknown as ConstructorParameters<typeof ExitHandler>[1]['starter'],
    onStarted: () => undefined,
    onEnded: () => Promise.resolve(),
    remove: async () => undefined,
  });
  return { container, exits, reported };
}

test('exit: if the disk takes no write, the container does not count as running any more', async (t) => {
  const { container, exits, reported } = running({
    write: () => {
      throw new Error('no space left');
    },
  });
  await exits.handleExit(container, END);
  t.deepEqual(reported.toSorted(), ['cleared', 'die', 'error']);
  t.like(container.run, { status: 'exited', exitCode: 3 });
});

test('exit: reported after it is on disk, and also if the disk write fails', async (t) => {
  const disk = Promise.withResolvers<void>();
  const { container, exits, reported } = running({ committed: () => disk.promise });
  const ended = container.wait('next-exit');
  const finished = exits.handleExit(container, END);
  await new Promise((resolve) => setImmediate(resolve));
  t.deepEqual(reported, ['cleared']);
  disk.reject(new Error('input/output error'));
  await finished;
  t.deepEqual(reported, ['cleared', 'error', 'die']);
  t.is((await ended).exitCode, 3);
});

const REPORTED = { oomKilled: true, oomKill: { count: 1, atMs: 0 } };

for (const [what, run, signs, events] of [
  ['a kill that only the kernel has counted', {}, { kills: 1 }, 1],
  ['a kill that only conmon has marked', {}, { isMarked: true }, 1],
  ['a reported kill whose mark has stayed', REPORTED, { kills: 1, isMarked: true }, 0],
  ['a reported kill that was counted late', { oomKilled: true }, { kills: 1 }, 0],
  ['a second kill', REPORTED, { kills: 2, isMarked: true }, 1],
] as const)
  test(`exit: ${what} gives ${events === 0 ? 'no' : 'an'} oom event`, async (t) => {
    const { container, exits, reported } = running({}, signs);
    container.noteRun(run);
    await exits.handleExit(container, END);
    t.is(reported.filter((action) => action === 'oom').length, events);
    t.true(container.run.oomKilled);
  });
