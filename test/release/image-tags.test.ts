import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* What a tag means for services, with the docker client that is first in PATH. No registry listens at these names. */

const OF_MANAGER = '127.0.0.1:1/of-manager:latest';
const OF_WORKER = '127.0.0.1:1/of-worker:latest';
const WARNING = /taken from worker w1 /;

async function build(cluster: E2eCluster, node: string, image: string, version: string): Promise<void> {
  const context = busyboxContext(join(cluster.folder, 'context'), `\nENV VERSION=${version}\n`);
  await cluster.docker(node, 'build', '-q', '-t', image, context);
}

/** Waits until the only container of a service on m1 has this version. */
async function runs(cluster: E2eCluster, service: string, version: string): Promise<void> {
  await waitFor(`${service} runs version ${version}`, async () => {
    const ids = await cluster.lines('m1', 'ps', '-q', '-f', `label=com.docker.swarm.service.name=${service}`);
    const { out } = await cluster.try('m1', 'inspect', '-f', '{{.Config.Env}}', ...ids);
    return ids.length === 1 && out.includes(`VERSION=${version}`);
  });
}

function createArgs(name: string, image: string, ...more: readonly string[]): string[] {
  const placed = ['--constraint', 'node.hostname==m1', '--stop-grace-period', '1ms'];
  return ['service', 'create', '-d', '--name', name, ...placed, ...more, image, 'sleep', '600'];
}

async function rebuiltTags(cluster: E2eCluster): Promise<void> {
  const update = (node: string, ...args: string[]): Promise<string> =>
    cluster.docker(node, 'service', 'update', '-d', ...args);
  await build(cluster, 'm1', OF_MANAGER, 'a');
  await cluster.docker('m1', ...createArgs('resolved', OF_MANAGER));
  await cluster.docker('m1', ...createArgs('bare', OF_MANAGER, '--no-resolve-image'));
  // m2 forwards to the leader, which has an older image with the tag.
  for (const [node, version] of [
    ['m1', 'b'],
    ['m2', 'c'],
  ] as const) {
    await build(cluster, node, OF_MANAGER, version);
    await update(node, '--image', OF_MANAGER, '--label-add', `version=${version}`, 'resolved');
    await update(node, '--image', OF_MANAGER, 'bare');
    for (const service of ['resolved', 'bare']) await runs(cluster, service, version);
  }
  await cluster.docker('m1', 'service', 'rollback', '-d', 'resolved');
  await runs(cluster, 'resolved', 'b');
  await cluster.shoal('m2', ['service', 'update', '-d', '--image', OF_MANAGER, 'resolved']);
  await runs(cluster, 'resolved', 'c');
}

async function tagsOfWorkers(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const file = join(cluster.folder, 'stack.yml');
  const deploy = { placement: { constraints: ['node.hostname==m1'] } };
  const app = { image: OF_WORKER, command: 'sleep 600', stop_grace_period: '1ms', deploy };
  writeFileSync(file, JSON.stringify({ services: { app } }));
  await cluster.shoal('m1', ['swarm', 'update', '--worker-images', 'warn']);
  await build(cluster, 'w1', OF_WORKER, 'a');
  t.regex((await cluster.try('m2', ...createArgs('warned', OF_WORKER))).err, WARNING);
  await cluster.docker('m1', 'stack', 'deploy', '-d', '-c', file, 'stack');
  t.regex(await cluster.docker('m1', 'pull', OF_WORKER), WARNING);

  await build(cluster, 'w1', OF_WORKER, 'b');
  t.regex((await cluster.try('m1', 'service', 'update', '-d', '--image', OF_WORKER, 'warned')).err, WARNING);
  t.regex((await cluster.try('m1', 'stack', 'deploy', '-d', '-c', file, 'stack')).err, WARNING);
  for (const service of ['warned', 'stack_app']) await runs(cluster, service, 'b');
  writeFileSync(join(cluster.folder, 'context/Dockerfile'), `FROM ${OF_WORKER}\n`);
  const built = await cluster.try('m2', 'buildx', 'build', '--pull', join(cluster.folder, 'context'));
  t.regex(built.err, WARNING);
}

async function refusedTags(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const refusal = /of worker w1 .* takes no tags from workers/;
  await cluster.shoal('m1', ['swarm', 'update', '--worker-images', 'refuse']);
  await cluster.docker('m1', 'swarm', 'update', '--task-history-limit', '3');
  await waitFor('pulls are refused', async () =>
    refusal.test((await cluster.try('m2', 'pull', OF_WORKER)).err),
  );
  await cluster.docker('m1', 'rmi', '-f', OF_WORKER);
  t.regex((await cluster.try('m1', ...createArgs('refused', OF_WORKER))).err, refusal);
  // The name is still free, and only this client can say that it wants no lookup.
  await cluster.shoal('m1', createArgs('refused', OF_WORKER, '--no-resolve-image'));
  await waitFor('the task says why', async () =>
    refusal.test(await cluster.docker('m1', 'service', 'ps', '--no-trunc', 'refused')),
  );
}

test('tags: updates get rebuilt images, and those of workers come with a warning or are refused', async (t) => {
  await withCluster(t, { managers: 2, workers: 1 }, async (cluster) => {
    await rebuiltTags(cluster);
    await tagsOfWorkers(t, cluster);
    await refusedTags(t, cluster);
    await cluster.docker('m1', 'service', 'rm', 'resolved', 'bare', 'warned', 'stack_app', 'refused');
  });
});
