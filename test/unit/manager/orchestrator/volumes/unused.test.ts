import test from 'ava';
import { forceNewClusterChanges } from '#manager/leader/force-new-cluster.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { mount, ReportingCluster } from './reporting-cluster.ts';

const DATA = [mount('data'), mount('wal')];

function rejectOn(sim: ReportingCluster, ...nodes: string[]): void {
  sim.outcome = ({ nodeId = '' }, _spec, step) =>
    step === 'prepare' && nodes.includes(nodeId) ? 'fails' : 'works';
}

function nodesOf(sim: ReportingCluster, id: ServiceId): string {
  return [...new Set(sim.tasks(id).map(({ nodeId }) => nodeId))].sort().join(' ');
}

test('unused volume: a first task that is rejected tries the other nodes at once, and then stays', (t) => {
  const sim = new ReportingCluster();
  rejectOn(sim, 'a', 'b');
  const db = sim.deploy('db', DATA);
  t.is(sim.describeTasks(db), '1:db:1@c');
  for (const name of ['data', 'wal'])
    t.like(sim.volume(name).data, {
      nodeId: 'c',
      state: 'ready',
      stamp: { generation: 3 },
      isUnused: undefined,
    });
  rejectOn(sim, 'c');
  sim.crash(db);
  t.is(sim.describeTasks(db), '');
  t.like(sim.volume('data').data, { nodeId: 'c', stamp: { generation: 3 } });
});

test('unused volume: data that was found, or that a removed service has written, stays', (t) => {
  const found = new ReportingCluster();
  found.folder('data', 'a');
  const written = new ReportingCluster();
  written.removeService(written.deploy('former', DATA));
  for (const sim of [found, written]) {
    rejectOn(sim, 'a');
    const db = sim.deploy('db', DATA);
    sim.advance(60_000);
    t.is(nodesOf(sim, db), 'a');
  }
});

const DOUBTS: Readonly<Record<string, (sim: ReportingCluster) => void>> = {
  'its folder has files': (sim) => {
    for (const name of ['data', 'wal'])
      sim.folder(name, 'a', { ...sim.volume(name).copies[0]?.folder, sizeBytes: 1 });
  },
  'its node was cut off with a task': (sim) => {
    sim.nodeState('a', 'down');
    sim.settle();
    sim.nodeState('a', 'ready');
  },
  'the managers were restored': (sim) => {
    sim.commit(forceNewClusterChanges(sim.view, { self: 'a' as NodeId, nowMs: sim.nowMs }, seededRandom(1)));
    for (const node of ['b', 'c']) sim.nodeState(node, 'ready');
  },
};

for (const [doubt, cause] of Object.entries(DOUBTS))
  test(`unused volume: stays if ${doubt}`, (t) => {
    const sim = new ReportingCluster();
    sim.outcome = (_task, _spec, step) => (step === 'prepare' ? 'hangs' : 'works');
    const db = sim.deploy('db', DATA);
    t.true(sim.volume('data').data?.isUnused);
    cause(sim);
    rejectOn(sim, 'a');
    sim.advance(60_000);
    t.true(sim.tasks(db).some(({ status }) => status.state === TaskState.Rejected));
    t.is(nodesOf(sim, db), 'a');
  });
