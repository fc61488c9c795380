import test from 'ava';
import { Cluster, lanAddress } from '#test/support/net/cluster.ts';
import { runIn } from '#test/support/net/other-firewalls.ts';
import type { Remote } from '#test/support/net/remote.ts';
import { OUTSIDE_CLIENT, startTask, type Task, Topology, tellAll } from '#test/support/net/topology.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* A cluster with its mesh in 100.64.0.0/10, on a node with Tailscale's rules. The LAN's device stands for the tailnet. */

const SHORT = { timeoutMs: 500 };
/** A port that the administrator has closed to all clients, after Tailscale's rules. */
const CLOSED = 81;

const IPTABLES = `*filter
:ts-input - [0:0]
:ts-forward - [0:0]
-A INPUT -j ts-input
-A INPUT -p tcp --dport ${CLOSED} -j REJECT --reject-with tcp-reset
-A FORWARD -j ts-forward
-A ts-input -s 100.115.92.0/23 ! -i eth0 -j RETURN
-A ts-input -s 100.64.0.0/10 ! -i eth0 -j DROP
-A ts-forward -s 100.64.0.0/10 -o eth0 -j DROP
-A ts-forward -o eth0 -j ACCEPT
COMMIT
`;

const NFTABLES = `table inet other {
  chain ts-input { iifname != "eth0" ip saddr 100.64.0.0/10 counter drop; }
  chain ts-forward { oifname "eth0" ip saddr 100.64.0.0/10 counter drop; }
  chain input { type filter hook input priority filter; jump ts-input; tcp dport ${CLOSED} reject with tcp reset; }
  chain forward { type filter hook forward priority filter; jump ts-forward; }
}`;

let topology: Topology;
let task: Task;
let ext: Remote;
let host: Remote;

test.before(async () => {
  topology = new Topology('tailscale', 1);
  const cluster = new Cluster([1]);
  await topology.node(1).open();
  await tellAll(topology, cluster);
  task = await startTask(topology, 'web', 1, '10.0.1.11');
  cluster.service('web', '10.0.1.200', [{ publishedPort: 8080 }]);
  cluster.endpoint('web', task);
  await tellAll(topology, cluster);
  [ext, host] = [topology.probe(topology.ext), topology.probe(topology.node(1).netns)];
  await Promise.all([
    ext.call('serve', 'ext', 80),
    ...[80, CLOSED].map((port) => host.call('serve', 'host', port)),
  ]);
});

test.after.always(async () => {
  await topology?.[Symbol.asyncDispose]();
});

/** Returns the first words of the answers to the task and to clients of its published port. */
async function reached(): Promise<string> {
  const answers = await Promise.all([
    task.web.call<string>('ask', lanAddress(1), 80, SHORT),
    task.web.call<string>('ask', OUTSIDE_CLIENT, 80, SHORT),
    ext.call<string>('ask', lanAddress(1), 8080, SHORT),
    host.call<string>('ask', lanAddress(1), 8080, SHORT),
  ]);
  return answers.map((answer) => answer.split(' ')[0]).join();
}

for (const [name, load, rules, removal] of [
  ['iptables-legacy', ['iptables-legacy-restore'], IPTABLES, '*filter\nCOMMIT\n'],
  ['iptables', ['iptables-nft-restore'], IPTABLES, '*filter\nCOMMIT\n'],
  ['nftables', ['nft', '-f', '-'], NFTABLES, 'delete table inet other'],
] as const)
  test.serial(
    `Tailscale with ${name}: tasks keep DNS and their connections, and other rules still apply`,
    async (t) => {
      const { netns, driver } = topology.node(1);
      runIn(netns, load, rules);
      t.teardown(() => void runIn(netns, load, removal));
      // Any change of nftables makes the daemon read all firewalls at once, also those of iptables-legacy.
      runIn(netns, ['nft', 'add table ip changed; delete table ip changed']);
      await waitFor('the task has its network', async () => (await reached()) === 'host,ext,web,web');
      t.is(await task.web.call('askDns', 'web', 'A', 'udp'), '10.0.1.200');
      t.is(await task.web.call('ask', lanAddress(1), CLOSED), 'ECONNREFUSED');
      t.deepEqual(await driver.call('problems'), []);
    },
  );

test.serial('a rule of the input chain itself drops the range: tasks keep DNS', async (t) => {
  const { netns } = topology.node(1);
  runIn(netns, [
    'nft',
    'table inet other { chain input { type filter hook input priority 0; ip saddr 100.64.0.0/10 drop; }; }',
  ]);
  runIn(netns, ['iptables-nft', '-I', 'INPUT', '-s', '100.64.0.0/10', '!', '-i', 'tailscale0', '-j', 'DROP']);
  await waitFor('Shoal is let through', () =>
    runIn(netns, ['iptables-nft', '-S', 'INPUT']).includes('shoal'),
  );
  await waitFor(
    'the task has DNS',
    async () => (await task.web.call('askDns', 'web', 'A', 'udp')) === '10.0.1.200',
  );
  t.pass();
});
