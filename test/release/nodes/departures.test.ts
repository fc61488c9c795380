import { rmSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { runningTasks } from '#test/support/e2e/e2e-tasks.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* Nodes that leave or are removed: the other nodes continue, and the node reports its state and can join again. */

test('departures: a removed node reports the removal and can join again; managers that leave in any way keep the quorum', async (t) => {
  await withCluster(t, { managers: 2, workers: 1 }, async (cluster) => {
    await removesWorker(t, cluster);
    await leavesWithoutSettings(t, cluster);
    await managersGo(t, cluster);
  });
});

async function removesWorker(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  await cluster.docker('m1', 'node', 'rm', '--force', 'w1');
  const says = async (): Promise<string> =>
    cluster.docker('w1', 'info', '-f', '{{.Swarm.LocalNodeState}}: {{.Swarm.Error}}');
  const text = await waitFor('w1 knows that it was removed', async () => {
    const status = await says();
    return status.startsWith('error') && status;
  });
  t.regex(text, /node \w+ is not part of the swarm.*docker swarm leave/);
  await cluster.docker('w1', 'swarm', 'leave');
  await joins(cluster, 'w1', 'worker');
  t.is(await says(), 'active:');
}

async function leavesWithoutSettings(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  await buildWebImage(cluster, 'm1', '1');
  await cluster.docker(
    ...['m1', 'service', 'create', '-d', '-q', '--name', 'web', '--constraint', 'node.role==worker', 'web:1'],
  );
  await waitFor('the task runs', async () => (await runningTasks(cluster, 'm1', 'web')).length === 1);
  await cluster.kill('w1');
  rmSync(join(cluster.node('w1').dataRoot, 'swarm', 'settings.json'));
  await cluster.start('w1');
  t.is((await cluster.lines('w1', 'ps', '-q')).length, 1);
  await cluster.docker('w1', 'swarm', 'leave');
  t.deepEqual(await cluster.lines('w1', 'ps', '-aq'), []);
  await cluster.docker('m1', 'service', 'rm', 'web');
}

async function managersGo(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  await cluster.docker('m1', 'node', 'demote', 'm2');
  await cluster.docker('m1', 'node', 'rm', '--force', 'm2');
  await cluster.docker('m2', 'swarm', 'leave', '--force');
  t.deepEqual(await managers(cluster), ['m1 Ready Leader']);

  await joins(cluster, 'm2', 'manager');
  await waitFor('m2 votes', async () => (await managers(cluster)).includes('m2 Ready Reachable'));
  await cluster.docker('m1', 'swarm', 'leave', '--force');
  const format = '{{.Hostname}} {{.Status}}';
  const left = await cluster.lines('m2', 'node', 'ls', '--filter', 'role=manager', '--format', format);
  t.true(left.includes('m1 Down'), 'a manager that left is down at once');
  t.deepEqual(
    left.filter((line) => line.endsWith('Ready')),
    ['m2 Ready'],
  );
}

async function managers(cluster: E2eCluster): Promise<string[]> {
  const format = '{{.Hostname}} {{.Status}} {{.ManagerStatus}}';
  const lines = await cluster.lines('m1', 'node', 'ls', '--format', format);
  return lines.filter((line) => /(Leader|Reachable)$/.test(line)).sort();
}

async function joins(cluster: E2eCluster, name: string, role: 'worker' | 'manager'): Promise<void> {
  const token = await cluster.docker('m1', 'swarm', 'join-token', '-q', role);
  await cluster.docker(name, 'swarm', 'join', '--token', token, `${cluster.node('m1').address}:2377`);
}
