import test from 'ava';
import { type PausedPasses, Pauses } from '#agent/volumes/pauses.ts';
import { PauseOverrunError, type PhaseJob } from '#agent/volumes/phase-runner.ts';
import { untilAborted } from '#proto/rpc/streams.ts';
import { assignmentsWith, dataOf, operationOf, volumeOf } from '#test/support/volumes/assigned-volumes.ts';
import { NodeLab } from './node-lab.ts';

const WRITER = { id: 'c1', name: 'c1', isRunning: true, writes: true };

/** One container writes to the volumes `data` and `wal`, which share a pause. */
function scene(lab: NodeLab, passes: Partial<PausedPasses> = {}) {
  const events: string[] = [];
  const operation = operationOf('standby', 'pause', { pausesWith: ['data', 'wal'] });
  const volumes = new Map(['data', 'wal'].map((id) => [id, volumeOf(dataOf(1), { id, operation })]));
  for (const name of volumes.keys())
    lab.disk.setContainers(name, [WRITER, { ...WRITER, id: 'reader', writes: false }]);
  const pauses = new Pauses({
    ...{ disk: lab.disk, clock: lab.clock },
    volumes: () => ({ changes: lab.volumes.changes, assigned: { ...assignmentsWith(undefined), volumes } }),
    async freeze(ids) {
      events.push(`freeze ${ids}`);
      return { hasHeld: () => true, [Symbol.dispose]: () => void events.push('thaw') };
    },
    passes: {
      catchUp: async () => ({}),
      copyRest: ({ volume }, untilStart) => untilStart().then(() => events.push(volume.id)),
      sync: async () => undefined,
      ...passes,
    },
  });
  const finish = (name: string) =>
    pauses.finish({ volume: volumes.get(name), operation, signal: new AbortController().signal } as PhaseJob);
  return { events, finish, both: () => Promise.all([finish('data'), finish('wal')]) };
}

test('pause: the volumes of a task are copied within one pause of its writers', async (t) => {
  await using lab = new NodeLab();
  const { events, finish } = scene(lab);
  const first = finish('data');
  await lab.clock.advance(5_000);
  t.deepEqual(events, []);
  await Promise.all([first, finish('wal')]);
  t.deepEqual(events, ['freeze c1', 'data', 'wal', 'thaw']);
});

test('pause: there is none if no volume has changed', async (t) => {
  await using lab = new NodeLab();
  const { events, both } = scene(lab, { catchUp: async () => ({ isUnchanged: true }) });
  t.deepEqual([await both(), events], [[{ pauseMs: 0 }, { pauseMs: 0 }], []]);
});

test('pause: it ends at its limit, and the error names the label', async (t) => {
  await using lab = new NodeLab();
  const copyRest: PausedPasses['copyRest'] = ({ signal }, untilStart) =>
    untilAborted(
      untilStart().then(() => new Promise(() => undefined)),
      signal,
    );
  const { events, both } = scene(lab, { copyRest });
  const failed = t.throwsAsync(both(), { message: /within a pause of 10 s.*shoal.volume.pause-limit/ });
  await lab.clock.advance(11_000);
  await failed;
  t.deepEqual(events, ['freeze c1', 'thaw']);
});

test('pause: repeated attempts share one limit', async (t) => {
  await using lab = new NodeLab();
  const { events, both } = scene(lab, {
    async copyRest({ signal }, untilStart) {
      await untilStart();
      lab.disk.setContainers('wal', [WRITER]);
      await lab.clock.sleep(9_000, signal);
    },
  });
  const failed = t.throwsAsync(both(), { instanceOf: PauseOverrunError });
  await lab.clock.advance(11_000);
  t.deepEqual(events, ['freeze c1', 'thaw', 'freeze c1', 'thaw']);
  await failed;
});

test('pause: a failed copy thaws the tasks', async (t) => {
  await using lab = new NodeLab();
  const { events, both } = scene(lab, {
    copyRest: (_, untilStart) => untilStart().then(() => Promise.reject(new Error('disk full'))),
  });
  await t.throwsAsync(both(), { message: 'disk full' });
  t.deepEqual(events, ['freeze c1', 'thaw']);
});

test('pause: a copy during which a container starts does not count', async (t) => {
  await using lab = new NodeLab();
  const { events, both } = scene(lab, {
    copyRest: (_, untilStart) => untilStart().then(() => lab.disk.setContainers('wal', [WRITER])),
  });
  await t.throwsAsync(both(), { message: /shows no single moment/ });
  t.is(events.filter((event) => event === 'thaw').length, 3);
});
