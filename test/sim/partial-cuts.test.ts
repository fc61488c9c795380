import test from 'ava';
import { SimCluster } from '../support/sim/cluster/cluster.ts';
import type { SimNode } from '../support/sim/cluster/node.ts';
import { cutLinks, expectWorkersUp } from '../support/sim/cluster/partial-cuts.ts';

/* Managers that cannot serve their agents, in a whole simulated cluster. */

const MANAGERS = ['m1', 'm2', 'm3'];

async function scene() {
  const lines: string[] = [];
  const cluster = await SimCluster.create({ managers: 3, agents: 6, tell: (line) => lines.push(line) });
  await cluster.service('web', 9);
  await cluster.converge();
  const leader = cluster.node(cluster.group.leader()?.name ?? '');
  const followers = MANAGERS.map((name) => cluster.node(name)).filter((node) => node !== leader);
  const sessionsBegun = (): number =>
    lines.filter((line) => line.includes('a session with a manager has begun')).length;
  return { cluster, leader, followers: followers as [SimNode, SimNode], sessionsBegun };
}

async function update(cluster: SimCluster): Promise<void> {
  await cluster.service('web', 9, { task: { container: { image: 'web:2' } } });
  await cluster.converge();
}

for (const way of ['from', 'to', 'from and to'] as const)
  test(`follower without packets ${way} the leader: all nodes stay up and take part in an update`, async (t) => {
    const { cluster, leader, followers } = await scene();
    cutLinks(cluster, followers[0], [leader], way);
    await expectWorkersUp(cluster);
    await update(cluster);
    t.is(cluster.violation, undefined);
    t.is(cluster.view()?.nodes.get(followers[0].id)?.status.state, 'ready');
  });

test('leader cut from the other managers: its workers move and stay up', async (t) => {
  const { cluster, leader, followers, sessionsBegun } = await scene();
  const before = sessionsBegun();
  cutLinks(cluster, leader, followers, 'from and to');
  await expectWorkersUp(cluster);
  t.is(cluster.violation, undefined);
  t.true(sessionsBegun() > before);
});

test('follower that cannot store the log: its agents move and take part in an update', async (t) => {
  const { cluster, followers } = await scene();
  const { raft } = followers[0];
  if (raft !== undefined) raft.disk.failure = Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' });
  await update(cluster);
  t.is(cluster.violation, undefined);
});

test('no manager has a leader: agents keep their sessions and their containers', async (t) => {
  const { cluster, leader, followers, sessionsBegun } = await scene();
  const state = () => [sessionsBegun(), cluster.nodes.map(({ executor }) => executor.running().length)];
  const before = state();
  cutLinks(cluster, leader, followers, 'from and to');
  cutLinks(cluster, followers[0], [followers[1]], 'from and to');
  await cluster.run(90_000);
  t.deepEqual(state(), before);
  cluster.heal();
  await expectWorkersUp(cluster);
  t.is(cluster.violation, undefined);
});
