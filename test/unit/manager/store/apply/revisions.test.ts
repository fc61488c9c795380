import test from 'ava';
import type { Revision, UpdateStatus } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { clusterRow, nodeRow } from '../../leader/rows.ts';
import { createTask, putService, S1, S2, Sandbox, specOf, taskId } from '../fixtures.ts';

const UPDATING: UpdateStatus = { state: 'updating', startedAtMs: 1, message: 'running', targetVersion: 0 };

function sandbox(): Sandbox {
  const box = new Sandbox();
  box.apply({ kind: 'putCluster', cluster: clusterRow() });
  return box;
}

function describe({ number, task, settings, outcome = '' }: Revision): string {
  return `${number} ${task.container.image} ${settings === undefined ? 'current' : outcome}`.trim();
}

function describeAll(box: Sandbox): string[] {
  return box.tables.revisionsOf(S1).map(describe);
}

test('revisions: a replaced spec is kept whole, with a number and the outcome of its update', (t) => {
  const box = sandbox();
  const first: ServiceSpec = { ...specOf('web', 'a'), labels: { x: 'y' }, update: { parallelism: 2 } };
  box.apply(putService(S1, first));
  box.apply(putService(S1, specOf('web', 'b')));
  const update = { ...UPDATING, targetVersion: box.version, completedAtMs: 5, message: 'update completed' };
  box.apply({ kind: 'setUpdateStatus', serviceId: S1, update });
  box.apply(putService(S1, specOf('web', 'c')));
  box.apply(putService(S1, specOf('web', 'd')));
  t.deepEqual(describeAll(box), ['1 a', '2 b update completed', '3 c', '4 d current']);
  const [kept] = box.tables.revisionsOf(S1);
  t.deepEqual(kept?.settings, { mode: first.mode, update: first.update });
  t.deepEqual(kept?.serviceLabels, first.labels);
});

test('revisions: an update that is rolled back keeps the reason with its spec', (t) => {
  const box = sandbox();
  box.apply(putService(S1, specOf('web', 'a')));
  box.apply(putService(S1, specOf('web', 'b')));
  box.apply({
    kind: 'setUpdateStatus',
    serviceId: S1,
    update: { ...UPDATING, targetVersion: box.version },
  });
  const update = { ...UPDATING, state: 'rollback_started', message: 'task 1 failed' } as const;
  box.apply({ kind: 'rollBackService', serviceId: S1, update });
  t.deepEqual(describeAll(box), ['1 a', '2 b task 1 failed', '3 a current']);
});

test('revisions: a new run of a job is no new revision', (t) => {
  const box = sandbox();
  const job: ServiceSpec = {
    ...specOf('web', 'a'),
    mode: { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 },
  };
  for (let run = 0; run < 4; run++) box.apply(putService(S1, job));
  box.apply(putService(S1, { ...job, task: { container: { image: 'b' } } }));
  t.deepEqual(describeAll(box), ['1 a', '2 b current']);
});

test('revisions: the newest 20 are kept, and older ones only while tasks run them', (t) => {
  const box = sandbox();
  for (let number = 1; number <= 30; number++) {
    box.apply(putService(S1, specOf('web', `v${number}`)));
    if (number === 3) box.apply(createTask(S1));
  }
  const numbers = (): (number | undefined)[] => box.tables.revisionsOf(S1).map(({ number }) => number);
  const newest = Array.from({ length: 20 }, (_, index) => 11 + index);
  t.deepEqual(numbers(), [3, ...newest]);
  box.apply({ kind: 'delete', table: 'task', id: taskId(S1, 0) });
  t.deepEqual(numbers(), newest);
});

/** Starts a task, changes its port twice, and then the image 29 times. */
function withOldTask(release: string): Sandbox {
  const box = sandbox();
  const node = nodeRow('m', { role: 'manager' });
  const description = node.description && {
    ...node.description,
    engine: { version: `29.0.0+shoal.${release}` },
  };
  const manager = { raftId: 1, addr: 'm:1', raftAddr: 'm:2', reachability: 'reachable' } as const;
  box.apply({ kind: 'putNode', node: { ...node, manager, ...(description && { description }) } });
  for (const port of ['81', '82', '83']) {
    box.apply(putService(S1, { ...specOf('web', 'v1'), labels: { 'shoal.http.port': port } }));
    if (port === '81') box.apply(createTask(S1));
  }
  for (let number = 2; number <= 30; number++) box.apply(putService(S1, specOf('web', `v${number}`)));
  return box;
}

function portsOf({ tables }: Sandbox): string[] {
  return tables.revisionsOf(S1).flatMap(({ serviceLabels }) => serviceLabels?.['shoal.http.port'] ?? []);
}

test('revisions: the last labels of a container are kept while its tasks run', (t) => {
  const box = withOldTask('0.7.0');
  t.deepEqual(portsOf(box), ['81', '83']);
  box.apply({ kind: 'delete', table: 'task', id: taskId(S1, 0) });
  t.deepEqual(portsOf(box), []);
});

test('revisions: beside a manager of 0.6.0, the same ones are dropped as there', (t) => {
  t.deepEqual(portsOf(withOldTask('0.6.0')), ['81']);
});

test('revisions: large specs are kept up to a limit of bytes', (t) => {
  const box = sandbox();
  for (let number = 1; number <= 6; number++) {
    const env = [`A=${'x'.repeat(300 * 1024)}${number}`];
    box.apply(putService(S1, { ...specOf('web'), task: { container: { image: 'a', env } } }));
  }
  t.deepEqual(
    box.tables.revisionsOf(S1).map(({ number }) => number),
    [3, 4, 5, 6],
  );
});

test('revisions: go with their service, and those of others stay', (t) => {
  const box = sandbox();
  for (const image of ['a', 'b', 'c'])
    box.apply(putService(S1, specOf('web', image)), putService(S2, specOf('api', image)));
  box.apply({ kind: 'delete', table: 'service', id: S1 });
  t.deepEqual(describeAll(box), []);
  t.is(box.tables.revisionsOf(S2).length, 3);
});

test('revisions: are kept only from the change on that every manager can read', (t) => {
  const box = new Sandbox();
  const { keepsRevisions: _, ...cluster } = clusterRow();
  box.apply({ kind: 'putCluster', cluster });
  for (const image of ['a', 'b', 'c']) box.apply(putService(S1, specOf('web', image)));
  t.is(box.tables.revisionsOf(S1).length, 2);
  box.apply({ kind: 'keepRevisions' });
  t.deepEqual(box.apply({ kind: 'keepRevisions' }), []);
  for (const image of ['d', 'e']) box.apply(putService(S1, specOf('web', image)));
  t.deepEqual(describeAll(box), ['1 c', '2 d', '3 e current']);
});
