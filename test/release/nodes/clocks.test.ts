import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { restartAt, setClock } from '../../support/e2e/clocks.ts';

const DAY_MS = 86_400_000;

function info(cluster: E2eCluster, node: string): Promise<string> {
  return cluster.docker(node, 'info', '--format', '{{.Swarm.Error}} {{.Warnings}}');
}

function daysLeft(cluster: E2eCluster, node: string): number {
  const file = readFileSync(join(cluster.node(node).dataRoot, 'swarm/identity.json'), 'utf8');
  const { content } = JSON.parse(file) as { content: { certificate: string } };
  return (new X509Certificate(content.certificate).validToDate.getTime() - Date.now()) / DAY_MS;
}

async function healed(cluster: E2eCluster): Promise<void> {
  await waitFor('all nodes are ready', () => cluster.allReady('m1').catch(() => false));
  for (const { name } of cluster.nodes) {
    await waitFor(`${name} has no warning`, async () => !(await info(cluster, name)).includes('clock'));
    await waitFor(`${name} has a certificate of today`, () => daysLeft(cluster, name) < 91);
  }
}

test.serial('clocks: a founder that was 200 days ahead and its workers heal when it is corrected', (t) =>
  withCluster(t, { managers: 1, workers: 2 }, async (cluster) => {
    for (const node of ['w1', 'w2', 'm1']) await cluster.docker(node, 'swarm', 'leave', '--force');
    await restartAt(cluster, 'm1', '+200d');
    const { address } = cluster.node('m1');
    await cluster.docker('m1', 'swarm', 'init', '--advertise-addr', address);
    const token = await cluster.docker('m1', 'swarm', 'join-token', '--quiet', 'worker');
    await t.throwsAsync(cluster.docker('w1', 'swarm', 'join', '--token', token, address), {
      message: /the clock of this node is about 200 days behind that of the manager/,
    });
    await restartAt(cluster, 'm1', '+0');
    for (const node of ['w1', 'w2']) await cluster.docker(node, 'swarm', 'join', '--token', token, address);
    await healed(cluster);

    await restartAt(cluster, 'm1', '+200d');
    await waitFor('the manager names its clock', async () => /ClockOff/.test(await info(cluster, 'm1')));
    t.true(daysLeft(cluster, 'm1') > 280);
    setClock(cluster, 'm1', '+0');
    await healed(cluster);
  }),
);

test.serial('clocks: a manager that is cut off by its clock says so, and returns when it is corrected', (t) =>
  withCluster(t, { managers: 3, workers: 0 }, async (cluster) => {
    await restartAt(cluster, 'm3', '+200d');
    await waitFor('the manager names its clock', async () => /ClockOff/.test(await info(cluster, 'm3')));
    const refused = await t.throwsAsync(cluster.docker('m3', 'node', 'ls'));
    for (const text of [refused.message, await info(cluster, 'm3'), await cluster.docker('m1', 'info')])
      t.notRegex(text, /swarm (recover|leave)/);
    t.regex(refused.message, /the clock of this node is about 200 days ahead/);
    t.notRegex(await info(cluster, 'm1'), /clock/);
    setClock(cluster, 'm3', '+0');
    await healed(cluster);
  }),
);

test.serial('clocks: a follower that is ahead does not call a crashing service a success', (t) =>
  withCluster(t, { managers: 3, workers: 0 }, async (cluster) => {
    await restartAt(cluster, 'm3', '+45');
    await healed(cluster);
    await buildWebImage(cluster, 'm3', '1');
    const { code, err } = await cluster.tryShoal('m3', [
      ...['service', 'create', '--name=web', '--update-monitor=40s', '--restart-condition=none'],
      ...['--entrypoint=sh', 'web:1', '-c', 'sleep 2; exit 7'],
    ]);
    t.is(code, 1);
    t.regex(err, /exit\D+7\b/);
  }),
);
