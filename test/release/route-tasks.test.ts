import { Agent } from 'node:http';
import test, { type ExecutionContext } from 'ava';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { createWeb, runningContainers } from '#test/support/e2e/e2e-tasks.ts';
import { ask, successful } from '#test/support/e2e/https/site.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

/** Answers when the file /tmp/go exists. */
const SLOW_PAGE = `#!/bin/sh
touch /tmp/asked
until [ -e /tmp/go ]; do sleep 0.05; done
printf 'Content-Type: text/plain\\r\\n\\r\\nlate'`;

test('routes reach tasks of every kind of network, on the same and on another node', async (t) => {
  await withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    await checkRunningTask(t, cluster);
    await checkNetworks(t, cluster);
    await checkRefusals(t, cluster);
    await checkDrain(t, cluster);
  });
});

function route(host: string, flag = '--label'): string[] {
  return [`${flag}=shoal.http.host=${host}`, `${flag}=shoal.http.https=off`];
}

async function page(cluster: E2eCluster, node: string, host: string, path = '/'): Promise<string> {
  const { address } = cluster.node(node);
  return successful(await ask({ address, host, path, agent: new Agent() })).body.trim();
}

async function untilServed(cluster: E2eCluster, host: string): Promise<void> {
  for (const { name } of cluster.nodes)
    await waitFor(`${name} serves ${host}`, () => page(cluster, name, host));
}

/** A task on the default bridge gets its first route while its daemon is away. */
async function checkRunningTask(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  await createWeb(cluster, 1, ['--constraint=node.role==worker']);
  const containers = await runningContainers(cluster, 'w1');
  await cluster.kill('w1');
  await cluster.docker('m1', 'service', 'update', '-d', ...route('web.test', '--label-add'), 'web');
  await cluster.start('w1');
  await untilServed(cluster, 'web.test');
  await cluster.kill('w1');
  t.is(await page(cluster, 'm1', 'web.test'), 'version 1');
  await cluster.start('w1');
  await untilServed(cluster, 'web.test');
  t.deepEqual(await runningContainers(cluster, 'w1'), containers);
}

async function checkNetworks(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  await cluster.docker('m1', 'network', 'create', '-d', 'overlay', '--internal', 'closed');
  const services = {
    closed: ['--network=closed', '--endpoint-mode=dnsrr', 'web:1'],
    published: ['--publish=8080:80', 'web:1'],
    host: ['--network=host', '--label=shoal.http.port=81', 'web:1', 'httpd', '-f', '-p', '81', '-h', '/www'],
  };
  for (const [name, args] of Object.entries(services))
    await cluster.docker(
      'm1',
      'service',
      'create',
      '-d',
      `--name=${name}`,
      ...route(`${name}.test`),
      ...args,
    );
  for (const name of Object.keys(services)) await untilServed(cluster, `${name}.test`);
  t.is(await cluster.ask('w1', 8080), 'version 1');
}

async function checkRefusals(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const { err } = await cluster.try('m1', 'run', '--rm', '-p', '80:80', 'web:1', 'true');
  t.regex(err, /port is already allocated: this node serves HTTP routes there/);
  const program = ['httpd', '-f', '-p', '127.0.0.1:80'];
  await cluster.docker(
    'm1',
    'service',
    'create',
    '-d',
    '--name=local',
    ...route('local.test'),
    'web:1',
    ...program,
  );
  const format = ['--no-trunc', '--format={{.CurrentState}}: {{.Error}}'];
  await waitFor('the task says why it is still starting', async () =>
    /^Starting .*open only at localhost/.test(
      await cluster.docker('m1', 'service', 'ps', ...format, 'local'),
    ),
  );
}

async function checkDrain(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const [id = ''] = await cluster.lines('w1', 'ps', '-q', '--filter=name=web.');
  const inTask = (script: string) => cluster.docker('w1', 'exec', id, 'sh', '-c', script, 'sh', SLOW_PAGE);
  await inTask('mkdir -p /tmp cgi-bin && printf %s "$1" > cgi-bin/slow && chmod +x cgi-bin/slow');
  const answer = page(cluster, 'm1', 'web.test', '/cgi-bin/slow').catch(String);
  await waitFor('the task has the request', () => inTask('ls /tmp/asked'));
  await cluster.docker('m1', 'service', 'update', '-d', '--force', '--update-order=start-first', 'web');
  await inTask('echo old > index.html');
  await waitFor('only the new task gets requests', async () => {
    const pages = [await page(cluster, 'm1', 'web.test'), await page(cluster, 'm1', 'web.test')];
    return !pages.includes('old');
  });
  // The container may stop before the command has ended.
  await cluster.try('w1', 'exec', id, 'touch', '/tmp/go');
  t.is(await answer, 'late');
  await waitFor('the old task stops', async () => !(await cluster.lines('w1', 'ps', '-q')).includes(id));
}
