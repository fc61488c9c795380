import test from 'ava';
import { TaskState } from '#proto/types/states.ts';
import { clusterRow } from '../manager/leader/rows.ts';
import { SimulatedCluster } from '../manager/leader/simulated-cluster.ts';

test('mesh index: a task with an ingress port waits on a node without one, until the removal of a node frees it', (t) => {
  const sim = new SimulatedCluster();
  // Has addresses for one node.
  sim.commit([{ kind: 'putCluster', cluster: { ...clusterRow(), meshPool: '100.64.0.0/19' } }]);
  sim.node('a');
  sim.node('b');
  const ports = [{ protocol: 'tcp', targetPort: 80, publishMode: 'ingress' }] as const;
  const id = sim.service('web', { mode: { kind: 'global' }, endpoint: { mode: 'vip', ports } });
  const onB = () => sim.tasks(id).find(({ nodeId }) => nodeId === 'b')?.status;
  sim.settle();
  t.regex(onB()?.error ?? '', /^no suitable node \(no mesh addresses on 1 node\)/);
  sim.removeNode('a');
  sim.settle();
  t.like(onB(), { state: TaskState.Running });
});
