import type { ExecutionContext } from 'ava';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { createWeb } from '#test/support/e2e/e2e-tasks.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { IS_RELEASE, releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

releaseTest(
  'attachable network: containers outside services reach services and each other from every node',
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      await cluster.docker('m1', 'network', 'create', '-d', 'overlay', '--attachable', 'back');
      await cluster.docker('m1', 'network', 'create', '-d', 'overlay', 'closed');
      await createWeb(cluster, 2, ['--network', 'back', '--replicas-max-per-node', '1']);
      await serve(cluster, 'm1', 'one', '--network', 'back', '--network-alias', 'first');
      await serve(cluster, 'w1', 'two', '--network', 'back', '--ip', '10.0.1.77', '--restart', 'always');
      await reachEachOther(t, cluster);
      await areShown(t, cluster);
      await areRefused(t, cluster);
      await joinsAndLeaves(t, cluster);
      if (IS_RELEASE) await outlivesDaemons(t, cluster);
      if (IS_RELEASE) await leaksNoAddress(t, cluster);
    });
  },
);

/** Starts a container that answers requests with its name. */
async function serve(cluster: E2eCluster, node: string, name: string, ...opts: string[]): Promise<void> {
  const command = `echo ${name} > index.html; exec httpd -f -p 80 -h /www`;
  await cluster.docker(node, 'run', '-d', '--name', name, ...opts, 'web:1', 'sh', '-c', command);
}

/** Returns the answer of a web server to a container. The first packets to a new container may be lost. */
function ask(cluster: E2eCluster, node: string, container: string, host: string): Promise<string> {
  return waitFor(`${host} answers ${container}`, () =>
    cluster.docker(node, 'exec', container, 'timeout', '5', 'wget', '-qO-', `http://${host}/`),
  );
}

async function reachEachOther(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const [id = ''] = await cluster.lines('m1', 'ps', '-q', '--filter', 'name=one');
  const [task = ''] = await cluster.lines('w1', 'ps', '-q', '--filter', 'name=web');
  t.is(await ask(cluster, 'm1', 'one', 'two'), 'two');
  t.is(await ask(cluster, 'm1', 'one', 'web'), 'version 1');
  t.is(await ask(cluster, 'w1', 'two', 'tasks.web'), 'version 1');
  for (const name of ['one', 'first', id]) {
    t.is(await ask(cluster, 'w1', 'two', name), 'one', name);
    t.is(await ask(cluster, 'w1', task, name), 'one', name);
  }
}

interface Endpoint {
  readonly IPAMConfig: object;
  readonly IPAddress: string;
  readonly NetworkID: string;
}

async function areShown(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const [network] = JSON.parse(await cluster.docker('w1', 'network', 'inspect', 'back'));
  const [container] = JSON.parse(await cluster.docker('w1', 'inspect', 'two'));
  const endpoint = container.NetworkSettings.Networks.back as Endpoint;
  t.is(endpoint.IPAddress, '10.0.1.77');
  t.deepEqual(endpoint.IPAMConfig, { IPv4Address: '10.0.1.77' });
  t.is(endpoint.NetworkID, network.Id);
  t.is(network.Containers[container.Id].IPv4Address, '10.0.1.77/24');
  t.deepEqual(await cluster.lines('w1', 'network', 'ls', '-q', '--filter', 'driver=overlay'), [
    network.Id.slice(0, 12),
  ]);
}

async function areRefused(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const run = (node: string, ...opts: string[]) => cluster.try(node, 'run', '--rm', ...opts, 'web:1', 'true');
  for (const node of ['m1', 'w1']) {
    const { err } = await run(node, '--network', 'closed');
    t.regex(
      err,
      /Could not attach to network closed: rpc error: code = PermissionDenied desc = network closed not manually attachable/,
    );
    t.regex((await run(node, '--network', 'nosuch')).err, /network nosuch not found/);
    t.regex((await run(node, '--network', 'back', '--ip', '10.0.1.77')).err, /Address already in use/);
  }
  t.regex((await cluster.try('m1', 'network', 'rm', 'back')).err, /network back .* is in use by/);
}

async function joinsAndLeaves(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  await serve(cluster, 'w1', 'three');
  await cluster.docker('w1', 'network', 'connect', '--alias', 'third', 'back', 'three');
  t.is(await ask(cluster, 'm1', 'one', 'third'), 'three');
  t.is(await ask(cluster, 'w1', 'three', 'first'), 'one');
  await cluster.docker('w1', 'network', 'disconnect', 'back', 'three');
  await waitFor('the name is gone', async () => {
    const { code } = await cluster.try('m1', 'exec', 'one', 'nslookup', 'third', '127.0.0.11');
    return code !== 0;
  });
  await cluster.docker('w1', 'rm', '-f', 'three');
}

/** A container keeps its address while the managers are away and while its daemon restarts. */
async function outlivesDaemons(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  await cluster.kill('m1');
  t.is(await ask(cluster, 'w1', 'two', 'one'), 'one');
  await cluster.kill('w1');
  await cluster.start('w1');
  t.is(await ask(cluster, 'w1', 'two', 'one'), 'one');
  const { err } = await cluster.try('w1', 'run', '--rm', '--network', 'back', 'web:1', 'true');
  t.regex(err, /Could not attach to network back: /);
  await cluster.start('m1');
  await waitFor('all nodes are ready', () => cluster.allReady('m1'));
  t.is(await ask(cluster, 'm1', 'one', 'two'), 'two');
}

/** Containers end while their daemon does not run: the restart policy attaches one again, the other leaves. */
async function leaksNoAddress(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  await serve(cluster, 'w1', 'four', '--network', 'back');
  const pids = await cluster.lines('w1', 'inspect', '-f', '{{.State.Pid}}', 'two', 'four');
  t.false(pids.includes('0'), 'both containers run');
  await cluster.kill('w1');
  for (const pid of pids) process.kill(Number(pid), 'SIGKILL');
  await cluster.start('w1');
  t.is(await ask(cluster, 'm1', 'one', 'two'), 'two');
  await cluster.docker('m1', 'service', 'rm', 'web');
  await cluster.docker('m1', 'rm', '-f', 'one');
  await cluster.docker('w1', 'rm', '-f', 'two');
  await waitFor('the network is free', () => cluster.docker('m1', 'network', 'rm', 'back'));
}
