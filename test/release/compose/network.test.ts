import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { bridgeName, runCommand, runIgnoringErrors } from '#deploy/local/lan.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { runningTasks } from '#test/support/e2e/e2e-tasks.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';

/* The names and loopback ports of services that `shoal deploy` has created. */

const NO_ANSWER = 'no answer';
const CURL = ['curl', '--noproxy', '*', '-sfg', '--connect-timeout', '2', '-m', '30'];

/** httpd listens only at numeric addresses. */
const OWN_ADDRESS = '`nslookup -type=a bound | sed -n "s/^Address: //p"`';

/** Returns a service on one node that answers with `text`. It runs `before` first. */
function server(node: string, text: string, more: object = {}, before = 'true'): object {
  return {
    image: 'web:1',
    command: ['sh', '-c', `echo ${text} > index.html; ${before}; exec sh /serve.sh`],
    restart: 'always',
    stop_grace_period: '1s',
    deploy: { placement: { constraints: [`node.hostname==${node}`] } },
    ...more,
  };
}

function checking(test: string): object {
  return { healthcheck: { test, interval: '200ms', timeout: '5s', retries: 3, start_period: '3m' } };
}

async function deploy(cluster: E2eCluster, stack: string, services: object, ...flags: string[]) {
  const file = join(cluster.folder, `${stack}.yaml`);
  writeFileSync(file, JSON.stringify({ services }));
  return await cluster.shoal('m1', ['deploy', '-f', file, '--yes', '--observe', '0s', ...flags, stack]);
}

function ask(namespace: string, host: string): Promise<string> {
  return runCommand(['ip', 'netns', 'exec', namespace, ...CURL, `http://${host}/`]).then(
    (text) => text.trim(),
    () => NO_ANSWER,
  );
}

function askNodes(cluster: E2eCluster, host: string): Promise<string[]> {
  return Promise.all(['m1', 'w1'].map((node) => ask(cluster.namespace(node), host)));
}

async function inTask(cluster: E2eCluster, node: string, service: string, line: string): Promise<string> {
  const [id = ''] = await cluster.lines(node, 'ps', '-q', '-f', `name=${service}.`);
  return await cluster.docker(node, 'exec', id, 'sh', '-c', line);
}

/** Returns the different answers that `request` gets while `work` runs. */
async function answersDuring(work: Promise<unknown>, request: () => Promise<string>): Promise<string[]> {
  const answers = new Set<string>();
  const done = new AbortController();
  const asking = (async () => {
    while (!done.signal.aborted) answers.add(await request());
  })();
  await work.finally(() => done.abort());
  await asking;
  return [...answers.add(await request())].sort();
}

function scenario(title: string, run: (t: ExecutionContext, cluster: E2eCluster) => Promise<void>): void {
  test.serial(title, async (t) => {
    await withSharedPair(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      await run(t, cluster);
    });
  });
}

scenario(
  'names: a health check of the own name tests the new task, and clients get only healthy ones',
  async (t, cluster) => {
    const version = (text: string, before?: string): object => ({
      api: server(
        'w1',
        text,
        {
          ...checking(`wget -qO- api | grep -x ${text} && wget -qO- www | grep -x ${text}`),
          networks: { default: { aliases: ['www'] } },
        },
        before,
      ),
      client: server('m1', 'client'),
      bound: server('m1', 'bound', { command: ['sh', '-c', `sleep 1; exec httpd -f -p ${OWN_ADDRESS}:80`] }),
    });
    await deploy(cluster, 'own', version('one'));
    const request = (): Promise<string> =>
      inTask(
        cluster,
        'm1',
        'own_client',
        'for i in $(seq 20); do wget -qO- api || echo failed; done | sort -u',
      );
    const answers = await answersDuring(deploy(cluster, 'own', version('two', 'sleep 2')), request);
    t.deepEqual([...new Set(answers.flatMap((lines) => lines.split('\n')))].sort(), ['one', 'two']);
    t.is(await inTask(cluster, 'm1', 'own_client', 'wget -qO- bound'), 'version 1');
  },
);

scenario(
  'names: lead to a starting task from inside the network, and its ports do not',
  async (t, cluster) => {
    const ports = ['8080:80', '127.0.0.1:8081:80'];
    const services = {
      db: server('w1', 'db', { ...checking('test -e /ready'), ports }),
      setup: server('m1', 'x'),
    };
    await deploy(cluster, 'set', services, '--detach');
    await eventually(
      t,
      () => inTask(cluster, 'm1', 'set_setup', 'wget -qO- db; wget -qO- tasks.set_db'),
      'db\ndb',
    );
    for (const host of ['127.0.0.1:8080', '127.0.0.1:8081'])
      t.deepEqual(await askNodes(cluster, host), [NO_ANSWER, NO_ANSWER]);
    await inTask(cluster, 'w1', 'set_db', 'touch /ready');
    await cluster.shoal('m1', ['stack', 'wait', 'set']);
    await eventually(t, () => askNodes(cluster, '127.0.0.1:8081'), ['db', 'db']);
  },
);

scenario(
  'loopback ports: come without a new task, answer only on the nodes, and lose no request',
  async (t, cluster) => {
    const ports = ['127.0.0.1:3000:80', '[::1]:3001:80', '127.0.0.2:3002:80'];
    const others = { open: server('m1', 'open', { ports: ['8080:80'] }) };
    await deploy(cluster, 'loop', { ...others, web: server('w1', 'one') });
    const tasks = await runningTasks(cluster, 'm1', 'loop_web');
    await deploy(cluster, 'loop', { ...others, web: server('w1', 'one', { ports }) });
    t.deepEqual(await runningTasks(cluster, 'm1', 'loop_web'), tasks);
    for (const host of ['127.0.0.1:3000', '[::1]:3001', '127.0.0.2:3002'])
      await eventually(t, () => askNodes(cluster, host), ['one', 'one']);
    t.deepEqual(await askNodes(cluster, '127.0.0.1:3002'), [NO_ANSWER, NO_ANSWER]);
    for (const node of ['m1', 'w1']) await checkClosedToOthers(t, cluster, node);
    const update = deploy(cluster, 'loop', { ...others, web: server('w1', 'two', { ports }, 'sleep 2') });
    const request = (): Promise<string> => ask(cluster.namespace('m1'), '127.0.0.1:3000');
    t.deepEqual(await answersDuring(update, request), ['one', 'two']);
    await deploy(cluster, 'loop', { ...others, web: server('w1', 'two', {}, 'sleep 2') });
    await eventually(t, () => askNodes(cluster, '127.0.0.1:3000'), [NO_ANSWER, NO_ANSWER]);
  },
);

async function checkClosedToOthers(t: ExecutionContext, cluster: E2eCluster, node: string): Promise<void> {
  const { address } = cluster.node(node);
  await using neighbour = await neighbourOf(cluster, address);
  t.is(await ask(neighbour.name, `${address}:8080`), 'open');
  for (const host of [`${address}:3000`, '127.0.0.1:3000', '127.0.0.2:3002'])
    t.is(await ask(neighbour.name, host), NO_ANSWER, `${host} of ${node}`);
  t.deepEqual(await askNodes(cluster, `${address}:3000`), [NO_ANSWER, NO_ANSWER]);
  t.is(
    await inTask(cluster, 'm1', 'loop_open', `timeout 2 wget -qO- ${address}:3000 || echo closed`),
    'closed',
  );
}

/** Adds a machine to the cluster's LAN that sends its packets for 127.0.0.0/8 to a node. */
async function neighbourOf(cluster: E2eCluster, node: string): Promise<AsyncDisposable & { name: string }> {
  const name = uniqueName('nb');
  const inside = (...args: string[]): Promise<string> => runCommand(['ip', 'netns', 'exec', name, ...args]);
  await runCommand(['ip', 'netns', 'add', name]);
  await runCommand([
    'ip',
    'link',
    'add',
    name,
    'type',
    'veth',
    'peer',
    'eth0',
    'address',
    '02:00:00:00:00:c8',
    'netns',
    name,
  ]);
  await runCommand(['ip', 'link', 'set', name, 'master', bridgeName(cluster.node('m1').cluster), 'up']);
  await inside('ip', 'addr', 'add', `${node.replace(/\d+$/, '200')}/24`, 'dev', 'eth0');
  await inside('ip', 'link', 'set', 'eth0', 'up');
  await inside('sh', '-c', 'echo 1 > /proc/sys/net/ipv4/conf/eth0/route_localnet');
  await inside('ip', 'route', 'add', '127.0.0.0/8', 'via', node);
  return {
    name,
    async [Symbol.asyncDispose]() {
      await runIgnoringErrors(['ip', 'link', 'del', name]);
      await runIgnoringErrors(['ip', 'netns', 'del', name]);
    },
  };
}

scenario('loopback ports: two stacks share one, and a program of the node keeps it', async (t, cluster) => {
  const ports = ['127.0.0.1:3000:80'];
  await deploy(cluster, 'blog', { web: server('m1', 'blog', { ports }) });
  await deploy(cluster, 'wiki', { web: server('w1', 'wiki', { ports, network_mode: 'bridge' }) });
  await eventually(t, () => askNodes(cluster, '127.0.0.1:3000'), ['blog', 'wiki']);
  const program =
    "require('node:http').createServer((_, reply) => reply.end('host')).listen(3000, '127.0.0.1')";
  const child = spawn('ip', ['netns', 'exec', cluster.namespace('m1'), process.execPath, '-e', program]);
  const closed = once(child, 'close');
  try {
    await eventually(t, () => askNodes(cluster, '127.0.0.1:3000'), ['host', 'wiki']);
    await waitFor('the status names the port', async () =>
      (await cluster.tryShoal('m1', ['status'])).out.includes('blog_web does not get 127.0.0.1:3000/tcp'),
    );
  } finally {
    child.kill();
    await closed;
  }
  await eventually(t, () => askNodes(cluster, '127.0.0.1:3000'), ['blog', 'wiki']);
});
