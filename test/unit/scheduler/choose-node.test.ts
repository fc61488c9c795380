import test from 'ava';
import { countedUsage } from '#manager/leader/usage-counters.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { chooseNode, type NodeChoice } from '#scheduler/choose-node.ts';
import { SimulatedCluster } from '../manager/leader/simulated-cluster.ts';

/** Returns a cluster in which the services one and two run on node a and reserve 3 GB each of a node's 8 GB. */
function crowded(): { sim: SimulatedCluster; group: ServiceId[] } {
  const sim = new SimulatedCluster();
  sim.node('a');
  const task = { container: { image: 'app:1' }, resources: { reservations: { memoryBytes: 3e9 } } };
  const group = [
    sim.service('one', { task }),
    sim.service('two', { task, labels: { 'shoal.placement.with': 'one' } }),
  ];
  sim.settle();
  for (const name of ['b', 'c']) sim.node(name);
  sim.service('other', { task: { ...task, placement: { constraints: ['node.hostname==b'] } } });
  sim.service('small', {
    task: { container: task.container, placement: { constraints: ['node.hostname==c'] } },
    mode: { kind: 'replicated', replicas: 3 },
  });
  sim.settle();
  return { sim, group };
}

async function choose(
  sim: SimulatedCluster,
  ids: readonly ServiceId[],
  nodes: readonly string[],
): Promise<NodeChoice> {
  const group = ids.map((serviceId) => ({ serviceId, specVersion: sim.get(serviceId).specVersion }));
  const { view } = sim;
  return chooseNode(view, await countedUsage(view), group, (id) => nodes.includes(id));
}

test('choose node: the reservations of a group add up, and an affinity within it fits any node', async (t) => {
  const { sim, group } = crowded();
  t.like(await choose(sim, group.slice(0, 1), ['b', 'c']), { nodeId: 'b' });
  t.like(await choose(sim, group, ['b', 'c']), { nodeId: 'c' });
  t.regex(JSON.stringify(await choose(sim, group, ['b'])), /insufficient resources on 1 node/);
});

test('choose node: without tasks, the node with the fewest that accepts new ones', async (t) => {
  const { sim } = crowded();
  t.like(await choose(sim, [], ['b', 'c']), { nodeId: 'b' });
  sim.node('b', { availability: 'pause' });
  t.like(await choose(sim, [], ['b', 'c']), { nodeId: 'c' });
});
