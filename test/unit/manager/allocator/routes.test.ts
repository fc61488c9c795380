import test from 'ava';
import { overlapProblems } from '#manager/observe/status/problems/networks.ts';
import type { NodeDescription } from '#proto/types/objects.ts';
import { clusterRow, networkRow, nodeRow } from '../leader/rows.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

function join(sim: SimulatedCluster, name: string, routedSubnets: readonly string[]): void {
  sim.node(name, {}, { description: { ...(nodeRow(name).description as NodeDescription), routedSubnets } });
}

/** Returns the subnet of the new network. */
function create(sim: SimulatedCluster, name: string): string | undefined {
  sim.commit([{ kind: 'putNetwork', network: networkRow(name) }]);
  sim.settle();
  return sim.view.networks.byName(name)?.ipam?.[0]?.subnet;
}

const CASES: readonly (readonly [pool: string, routes: string[], subnet: string])[] = [
  ['10.0.0.0/8', ['10.0.0.0/16', '10.1.0.7/32'], '10.1.1.0/24'],
  ['10.0.0.0/8', ['10.0.0.0/8'], '172.16.0.0/24'],
  ['10.0.0.0/8', ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16'], '198.18.0.0/24'],
  ['10.200.0.0/16', ['10.0.0.0/8', '10.200.0.0/24'], '10.200.1.0/24'],
];

for (const [pool, routes, subnet] of CASES)
  test(`routes of nodes: with ${routes.join(' and ')}, the pool ${pool} gives ${subnet} and no problem`, (t) => {
    const sim = new SimulatedCluster();
    sim.commit([{ kind: 'putCluster', cluster: { ...clusterRow(), addressPools: [pool] } }]);
    for (const [at, route] of routes.entries()) join(sim, `n${at}`, [route]);
    t.is(create(sim, 'app'), subnet);
    t.deepEqual(overlapProblems(sim.view), []);
  });

test('routes of nodes: a node that joins later changes no network or task, and the overlap is a problem', (t) => {
  const sim = new SimulatedCluster();
  sim.node('first');
  t.deepEqual([create(sim, 'app'), create(sim, 'unused')], ['10.0.1.0/24', '10.0.2.0/24']);
  const web = sim.service('web', {
    task: { container: { image: 'web:1' }, networks: [{ target: 'net-app' }] },
  });
  sim.settle();
  const before = sim.running(web);
  join(sim, 'late', ['10.0.0.0/16']);
  t.is(create(sim, 'next'), '10.1.0.0/24');
  t.deepEqual(sim.running(web), before);
  t.deepEqual(
    overlapProblems(sim.view).map(({ summary, next }) => `${summary}: ${next}`),
    [
      'network app (10.0.1.0/24) overlaps the route of node late to 10.0.0.0/16: docker network inspect app',
      'network unused (10.0.2.0/24) overlaps the route of node late to 10.0.0.0/16: docker network rm unused',
    ],
  );
});
