import test from 'ava';
import { StatusWriter } from '#manager/dispatcher/status-writer.ts';
import { Migrator } from '#manager/leader/migrator.ts';
import { firstStarts } from '#manager/migrations/005-first-starts.ts';
import { MIGRATIONS } from '#manager/migrations/all.ts';
import type { Controller } from '#manager/orchestrator/controller.ts';
import type { Change } from '#manager/store/changes.ts';
import { withoutStoredFields } from '#manager/store/unstored.ts';
import { refused } from '#proto/base/errors.ts';
import { nullLog } from '#proto/base/log.ts';
import { nullMetrics } from '#proto/base/metrics.ts';
import type { NodeId, TaskId } from '#proto/types/ids.ts';
import type { TaskStatus, UpdateStatus } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { openTestStoreWith, type TestStore } from '#test/support/local-log.ts';
import { nodeReady, placeTask, service, statusOf } from '#test/support/store-changes.ts';
import { db, running } from '../deployments/plan/compose-stack.ts';
import { lead, WEB, web } from '../leader/leading.ts';
import { clusterRow } from '../leader/rows.ts';

const NEVER = new AbortController().signal;
const DATA = { stamp: { uid: 'uid', generation: 1 }, state: 'ready', nodeId: 'a' as NodeId } as const;

function migrate({ store, clock }: TestStore): Promise<void> {
  return new Migrator(MIGRATIONS, { store, clock, log: nullLog }).maybeMigrate(NEVER);
}

function adopted(id: string, labels = {}): Change {
  const data = { ...DATA, isAdopted: true };
  return { kind: 'putVolume', volume: { id, users: [], copies: [], outcomes: [], labels, data } };
}

function adoptedCount({ store }: TestStore): number {
  return [...store.view().volumes.all()].filter(({ data }) => data?.isAdopted).length;
}

/** Writes one spec after another, each with the last status of its update, and without a verdict. */
async function withUpdates(...updates: (readonly [UpdateStatus['state'], string])[]): Promise<TestStore> {
  const opened = await openTestStoreWith([{ kind: 'putCluster', cluster: clusterRow() }, web(1)]);
  for (const [at, [state, message]] of updates.entries()) {
    const targetVersion = await opened.store.update({ changes: [web(1, `web:${at + 2}`)] });
    const update = { state, message, targetVersion, startedAtMs: 1 };
    await opened.store.update({ changes: [{ kind: 'setUpdateStatus', serviceId: WEB, update }] });
  }
  return opened;
}

function resultsOf({ store }: TestStore): (string | undefined)[] {
  return store
    .view()
    .revisionsOf(WEB)
    .map(({ verdict }) => verdict?.result);
}

test('task faults: a failed task gets the fault that its error names, and keeps it when its node reports again', async (t) => {
  await using opened = await openTestStoreWith([nodeReady('n1'), service('s1')]);
  const { store, clock } = opened;
  const statuses = [
    statusOf(TaskState.Failed, { error: 'task: non-zero exit (137): container was killed: out of memory' }),
    statusOf(TaskState.Failed, { error: 'task: non-zero exit (143): dockerexec: unhealthy container' }),
    statusOf(TaskState.Rejected, { error: 'denied: the registry has refused the stored login' }),
    statusOf(TaskState.Failed, { error: 'task: non-zero exit (1)' }),
    statusOf(TaskState.Failed, { error: 'the check says: out of memory', fault: 'unhealthy' }),
  ];
  const reports: { taskId: TaskId; status: TaskStatus }[] = [];
  for (const [at, status] of statuses.entries()) {
    const taskId = await placeTask(opened, { service: 's1', slot: at + 1, node: 'n1' });
    await store.update({ changes: [{ kind: 'setTaskStatus', taskId, status }] });
    reports.push({ taskId, status });
  }
  await migrate(opened);
  const writer = new StatusWriter({ store, clock, metrics: nullMetrics });
  for (const { taskId, status } of reports) writer.addStatus('n1' as NodeId, taskId, status);
  await writer.flushed();
  t.deepEqual(
    reports.map(({ taskId }) => store.view().tasks.get(taskId)?.status.fault),
    ['out-of-memory', 'unhealthy', 'login-refused', undefined, 'unhealthy'],
  );
});

test('rollout verdicts: each ended update gets the result that its last message names', async (t) => {
  const paused = 'update paused due to failure or early termination of task x';
  await using opened = await withUpdates(
    ['completed', 'update completed'],
    ['completed', 'update completed with failures'],
    ['updating', 'update in progress'],
    ['paused', paused],
  );
  await migrate(opened);
  t.deepEqual(resultsOf(opened), [undefined, 'succeeded', 'failed', undefined, 'failed']);
  t.deepEqual(opened.store.view().revisionsOf(WEB).at(-1)?.verdict?.cause, {
    kind: 'unknown',
    message: paused,
  });
});

test('rollout verdicts: an unfinished rollback does not count as rolled back', async (t) => {
  const rolledBack = ['rollback_started', 'update rolled back due to failure'] as const;
  await using opened = await withUpdates(rolledBack, rolledBack, rolledBack);
  await migrate(opened);
  t.deepEqual(resultsOf(opened), [undefined, 'rolled-back', undefined, undefined]);
});

test('rollout verdicts: a stored verdict wins over the message', async (t) => {
  await using opened = await withUpdates(['paused', 'update paused']);
  const specVersion = opened.store.view().services.get(WEB)?.specVersion ?? 0;
  const verdict = { result: 'succeeded', slots: 1 } as const;
  await opened.store.update({ changes: [{ kind: 'setVerdict', serviceId: WEB, specVersion, verdict }] });
  await migrate(opened);
  t.deepEqual(resultsOf(opened), [undefined, 'succeeded']);
});

test('first starts: one has finished if a task was healthy with the present data, also while its service is stopped', (t) => {
  const stateAfter = (tag: string, isReset = false) => {
    const sim = running(db(tag));
    sim.commit([{ kind: 'setStopped', serviceId: sim.idOf('db'), on: true }]);
    sim.settle();
    const { firstStart: _, ...old } = withoutStoredFields(sim.view.volumes.get('data') as Volume);
    const replacement = { kind: 'reset', operationId: 1, atMs: sim.nowMs, asOfMs: 0 } as const;
    const data = isReset && old.data && { data: { ...old.data, replacement } };
    sim.commit([{ kind: 'putVolume', volume: { ...old, ...data } }]);
    sim.commit(firstStarts.convert(sim.view.volumes.get('data') as Volume, sim.view)?.changes ?? []);
    sim.settle();
    return sim.view.volumes.get('data')?.firstStart?.state;
  };
  t.deepEqual([stateAfter('1'), stateAfter('stuck'), stateAfter('1', true)], ['finished', 'begun', 'begun']);
});

test('leader: removes the mark of an adopted volume before its first pass', async (t) => {
  const seen: unknown[] = [];
  const plan: Controller['plan'] = ({ volumes }) => {
    seen.push(volumes.get('data')?.data);
    return { changes: [] };
  };
  const led = await lead({ controllers: [{ name: 'watching', plan }] }, [web(1), adopted('data')]);
  await led.stop();
  t.deepEqual(seen[0], DATA);
});

test('migrator: converts many rows in several transactions, and the next leader writes nothing', async (t) => {
  await using opened = await openTestStoreWith(Array.from({ length: 1_001 }, (_, at) => adopted(`v${at}`)));
  await migrate(opened);
  await migrate(opened);
  t.deepEqual([adoptedCount(opened), opened.log.entries.length], [0, 1 + 3]);
});

test('migrator: keeps a change that is written between its read and its write', async (t) => {
  await using opened = await openTestStoreWith([adopted('data')]);
  await Promise.all([opened.store.update({ changes: [adopted('data', { team: 'a' })] }), migrate(opened)]);
  const volume = opened.store.view().volumes.get('data');
  t.deepEqual([volume?.labels, volume?.data], [{ team: 'a' }, DATA]);
});

test('migrator: tries a refused migration again after a pause', async (t) => {
  await using opened = await openTestStoreWith([adopted('data')]);
  const { store, clock } = opened;
  let isRefused = true;
  const update: typeof store.update = (write) =>
    isRefused ? Promise.reject(refused('a manager cannot read this')) : store.update(write);
  const migrator = new Migrator(MIGRATIONS, {
    store: { view: () => store.view(), update },
    clock,
    log: nullLog,
  });
  await migrator.maybeMigrate(NEVER);
  isRefused = false;
  await migrator.maybeMigrate(NEVER);
  t.is(adoptedCount(opened), 1);
  await clock.advance(10_000);
  await migrator.maybeMigrate(NEVER);
  t.is(adoptedCount(opened), 0);
});
