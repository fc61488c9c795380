import { readdirSync, readFileSync } from 'node:fs';
import test from 'ava';
import { Cluster, lanAddress } from '#test/support/net/cluster.ts';
import { OTHER_FIREWALLS } from '#test/support/net/other-firewalls.ts';
import type { Remote } from '#test/support/net/remote.ts';
import {
  OUTSIDE_CLIENT,
  startTask,
  type Task,
  type TestNode,
  Topology,
  tellAll,
} from '#test/support/net/topology.ts';
import { waitFor } from '#test/support/wait-for.ts';

/*
 * Published ports whose tasks get a header of the PROXY protocol, on two nodes with a task each. The tasks send back what
 * they receive, then their name. The tests share one topology and run in order.
 */

const PORT = 8080;
const TARGET = 90;
const OUTSIDE6 = 'fd00:90::100';

let topology: Topology;
let cluster: Cluster;
let ext: Remote;
let tasks: readonly [Task, Task];

test.before(async () => {
  topology = new Topology('proxied', 2);
  topology.run(topology.ext, `ip addr add ${OUTSIDE6}/64 dev eth0 nodad`);
  for (const { netns, number } of topology.nodes)
    topology.run(netns, `ip addr add ${address6(number)}/64 dev eth0 nodad`);
  cluster = new Cluster([1, 2]);
  await Promise.all(topology.nodes.map((node) => node.open()));
  ext = topology.probe(topology.ext);
  await tellAll(topology, cluster);
  tasks = [
    await startTask(topology, 'one', 1, '10.0.1.11'),
    await startTask(topology, 'two', 2, '10.0.1.21'),
  ];
  for (const { name, web } of tasks) await web.call('serveEcho', name, TARGET);
  for (const task of tasks) cluster.endpoint('web', task);
  await choose({ proxyProtocol: 'v1' });
});

test.after.always(async () => {
  await topology?.[Symbol.asyncDispose]();
});

function address6(node: number): string {
  return `fd00:90::${node}`;
}

/** Changes the service to these choices and published ports. */
async function choose(choices: Parameters<Cluster['balance']>[1], ports = [PORT]): Promise<void> {
  const published = ports.map((publishedPort) => ({ publishedPort, targetPort: TARGET }));
  cluster.service('web', '10.0.1.200', published);
  cluster.balance('web', choices);
  await tellAll(topology, cluster);
}

/** Returns the answer of a task without the client's port. */
async function answerOf(host: string, from = ext): Promise<string> {
  const answer = await from.call<string>('exchange', host, PORT, 'hello ');
  return answer.replace(/ \d+ 8080\r\n/, ' CLIENT-PORT 8080\r\n');
}

/** Returns the ids of a node's processes that send headers. */
function proxies({ execRoot }: TestNode): number[] {
  return readdirSync('/proc').flatMap((entry) => {
    try {
      const command = readFileSync(`/proc/${entry}/cmdline`, 'utf8');
      return command.includes(`${execRoot}/net/proxy.sock`) ? [Number(entry)] : [];
    } catch {
      return [];
    }
  });
}

test.serial(
  'header: names the client and the address it connected to, for tasks on every node',
  async (t) => {
    for (const { number } of topology.nodes) {
      const header = `PROXY TCP4 ${OUTSIDE_CLIENT} ${lanAddress(number)} CLIENT-PORT 8080\r\nhello `;
      const header6 = `PROXY TCP6 ${OUTSIDE6} ${address6(number)} CLIENT-PORT 8080\r\nhello `;
      const answers = [await answerOf(lanAddress(number)), await answerOf(lanAddress(number))];
      t.deepEqual(answers.sort(), [`${header}one`, `${header}two`]);
      const answers6 = [await answerOf(address6(number)), await answerOf(address6(number))];
      t.deepEqual(answers6.sort(), [`${header6}one`, `${header6}two`]);
    }
  },
);

test.serial('header: clients on the node and in its containers are named too', async (t) => {
  const host = topology.probe(topology.node(1).netns);
  t.regex(await answerOf('127.0.0.1', host), /^PROXY TCP4 127\.0\.0\.1 127\.0\.0\.1 CLIENT-PORT 8080\r\n/);
  const { web, sandbox } = tasks[0];
  t.regex(
    await answerOf(lanAddress(1), web),
    new RegExp(`^PROXY TCP4 ${sandbox.meshAddr} ${lanAddress(1)} CLIENT-PORT 8080\r\n`),
  );
});

test.serial('large answers: arrive whole, though the client reads more slowly than it sends', async (t) => {
  const text = 'x'.repeat(20_000_000);
  const answer = await ext.call<string>('exchange', lanAddress(1), PORT, text);
  t.true(answer.replace(/^PROXY .*\r\n/, '').startsWith(text), `${answer.length} bytes`);
});

test.serial('client affinity: a client reaches one task through both nodes', async (t) => {
  await choose({ proxyProtocol: 'v1', clientAffinity: true });
  const names = new Set<string>();
  for (let i = 0; i < 8; i++) names.add((await answerOf(lanAddress(1 + (i % 2)))).slice(-3));
  t.is(names.size, 1);
});

test.serial('task that refuses connections: another one gets them', async (t) => {
  await choose({ proxyProtocol: 'v1' });
  await tasks[0].web.call('stopEcho');
  for (let i = 0; i < 4; i++) t.regex(await answerOf(lanAddress(1)), /two$/);
  await tasks[1].web.call('stopEcho');
  t.is(await answerOf(lanAddress(1)), 'ECONNRESET');
  for (const { name, web } of tasks) await web.call('serveEcho', name, TARGET);
});

test.serial('daemon killed: its connections continue and new ones are accepted', async (t) => {
  const node = topology.node(1);
  const before = proxies(node);
  t.is(before.length, 1);
  await ext.call('open', lanAddress(1), PORT);
  t.regex(await ext.call('say', 'first'), /^PROXY .*\r\nfirst$/);
  await node.driver.end('SIGKILL');
  t.regex(await answerOf(lanAddress(1)), /hello (one|two)$/);
  await node.restart('kill', [tasks[0].sandbox]);
  t.is(await ext.call('say', 'second'), 'second');
  t.deepEqual(proxies(node), before);
});

test.serial('process killed: another one takes its place', async (t) => {
  const node = topology.node(1);
  const [pid] = proxies(node);
  process.kill(pid as number, 'SIGKILL');
  await waitFor('another process', () => proxies(node).some((other) => other !== pid));
  await waitFor('an answer of a task', async () => /(one|two)$/.test(await answerOf(lanAddress(1))));
  t.pass();
});

test.serial('port that a program of the node uses: clients reach the tasks there, too', async (t) => {
  const host = topology.probe(topology.node(1).netns);
  await host.call('serveEcho', 'program', PORT + 1);
  await choose({ proxyProtocol: 'v2' }, [PORT, PORT + 1]);
  const answer = await ext.call<string>('exchange', lanAddress(1), PORT + 1, 'hello ');
  t.regex(answer, /^\r\n\r\n\0\r\nQUIT\n[\s\S]*hello (one|two)$/);
});

test.serial('firewall that denies input: clients reach the tasks through it', async (t) => {
  const { netns } = topology.node(1);
  const [ufw] = OTHER_FIREWALLS;
  ufw?.load(netns);
  t.teardown(() => ufw?.end(netns));
  await waitFor('rules for Shoal', () => ufw?.show(netns).includes('connmark'));
  for (const host of [lanAddress(1), address6(1)]) t.regex(await answerOf(host), /hello (one|two)$/);
});

test.serial('header no longer wanted: open connections continue, then the process ends', async (t) => {
  const node = topology.node(1);
  await ext.call('open', lanAddress(1), PORT);
  t.regex(await ext.call('say', 'first'), /first$/);
  await choose({});
  t.regex(await answerOf(lanAddress(1)), /^hello (one|two)$/);
  t.is(await ext.call('say', 'second'), 'second');
  await ext.call('hangUp');
  await waitFor('the end of the process', () => proxies(node).length === 0);
  t.pass();
});
