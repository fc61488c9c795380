import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { type LocalNode, startDaemon, stopDaemon } from '#deploy/local/daemon.ts';
import { namespaceOf, runCommand, runIgnoringErrors } from '#deploy/local/lan.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { waitFor } from '#test/support/wait-for.ts';

/*
 * Two cloud servers. Node n has 192.168.n.2 and its default route on eth0, behind a router with 1:1 NAT to 203.0.113.n that
 * does not let a node reach its own public address. A private network 192.168.9.0/24 on eth1 connects them directly.
 */

const name = uniqueName('a');
const folder = mkdtempSync(join(tmpdir(), 'shoal-nat-'));
const cli = new DockerCli(name);
const ROUTER = namespaceOf(name, 'router');
const [first, second] = [nodeOf(1), nodeOf(2)];
/** An absolute path, because an npm package has a program of the same name. */
const NFT = '/usr/sbin/nft';
/** That of Google's cloud. */
const MTU = 1460;
const NAT = `table ip nat {
  chain pre { type nat hook prerouting priority dstnat;
    iifname != "to1" ip daddr 203.0.113.1 dnat to 192.168.1.2
    iifname != "to2" ip daddr 203.0.113.2 dnat to 192.168.2.2
  }
  chain post { type nat hook postrouting priority srcnat;
    ip saddr 192.168.1.2 snat to 203.0.113.1
    ip saddr 192.168.2.2 snat to 203.0.113.2
  }
  chain forward { type filter hook forward priority filter; ct status & dnat == 0 drop; }
}`;

function nodeOf(number: number): LocalNode {
  const path = (what: string): string => join(folder, `${what}${number}`);
  return {
    ...{ name: `n${number}`, cluster: name, manager: number === 1, address: `192.168.${number}.2` },
    ...{
      dataRoot: path('data'),
      execRoot: path('run'),
      socket: path('socket'),
      pidFile: path('pid'),
      logFile: path('log'),
    },
  };
}

const netnsOf = (node: LocalNode): string => namespaceOf(name, node.name);
const ip = (netns: string, ...lines: string[]) =>
  runCommand(['ip', '-n', netns, '-batch', '-'], lines.join('\n'));
const docker = (node: LocalNode, line: string, ...more: string[]) =>
  cli.output(node.socket, [...line.split(' '), ...more]);

test.before(async () => {
  for (const netns of [ROUTER, netnsOf(first), netnsOf(second)])
    await runCommand(['ip', 'netns', 'add', netns]);
  await ip(netnsOf(first), `link add eth1 type veth peer name eth1 netns ${netnsOf(second)}`);
  for (const [n, node] of [
    [1, first],
    [2, second],
  ] as const) {
    await ip(
      ROUTER,
      `link add to${n} mtu ${MTU} type veth peer name eth0 mtu ${MTU} netns ${netnsOf(node)}`,
      `addr add 192.168.${n}.1/24 dev to${n}`,
      `link set to${n} up`,
    );
    await ip(
      netnsOf(node),
      ...['lo', 'eth0', 'eth1'].map((device) => `link set ${device} up`),
      `addr add ${node.address}/24 dev eth0`,
      `addr add 192.168.9.${n}/24 dev eth1`,
      `route add default via 192.168.${n}.1`,
    );
  }
  await runCommand(['ip', 'netns', 'exec', ROUTER, 'sysctl', '-w', 'net.ipv4.ip_forward=1']);
  await runCommand(['ip', 'netns', 'exec', ROUTER, NFT, '-f', '-'], NAT);
  const context = busyboxContext(join(folder, 'context'));
  for (const node of [first, second]) {
    await startDaemon(node);
    await docker(node, 'build -q -t box', context);
  }
});

test.after.always(async () => {
  cli[Symbol.dispose]();
  await Promise.allSettled([first, second].map(stopDaemon));
  for (const netns of [ROUTER, netnsOf(first), netnsOf(second)])
    await runIgnoringErrors(['ip', 'netns', 'del', netns]);
  rmSync(folder, { recursive: true, force: true });
});

async function joinSecond(flags: string): Promise<void> {
  await docker(second, `swarm join --token ${await docker(first, 'swarm join-token -q worker')} ${flags}`);
}

test.serial('1:1 NAT: plain and encrypted overlay networks and published ports work', async (t) => {
  await docker(first, 'swarm init --advertise-addr 203.0.113.1');
  await joinSecond('--advertise-addr 203.0.113.2 203.0.113.1');
  await docker(first, 'network create -d overlay --attachable plain');
  await docker(first, 'network create -d overlay --attachable --opt encrypted secure');
  const serve = 'mkdir /www; seq 99999 >/www/index.html; exec httpd -f -h /www';
  const flags =
    '--network plain --network secure -p 8080:80 --constraint node.role==worker --stop-signal KILL';
  await docker(first, `service create -d --no-resolve-image --name web ${flags} box sh -c`, serve);
  const curl = ['curl', '-fsS', '--noproxy', '*', '-m', '5', `http://${first.address}:8080/`];
  const page = await waitFor('the other node answers', () =>
    runCommand(['ip', 'netns', 'exec', ROUTER, ...curl]),
  );
  t.true(page.trim().endsWith('99999'));
  for (const network of ['plain', 'secure']) {
    const fetch =
      'for try in 1 2 3 4 5 6; do timeout 5 wget -qO- http://web/ | tail -1 | grep . && break; done';
    t.is(await docker(first, `run --rm --network ${network} box sh -c`, fetch), '99999', network);
  }
  // VXLAN takes 50 bytes, and WireGuard, which the encrypted network has turned on, 80.
  t.regex(
    await runCommand(['ip', '-n', netnsOf(first), 'link', 'show', 'type', 'vxlan']),
    new RegExp(`mtu ${MTU - 130} `),
  );
});

test.serial('join: a node advertises its address on the network of the manager', async (t) => {
  for (const node of [second, first]) await docker(node, 'swarm leave --force');
  await docker(first, 'swarm init --advertise-addr 192.168.9.1 --default-addr-pool 172.28.0.0/16');
  await joinSecond('192.168.9.1');
  t.is(await docker(second, 'info -f {{.Swarm.NodeAddr}}'), '192.168.9.2');
  t.is(
    await docker(first, 'network inspect ingress -f', '{{(index .IPAM.Config 0).Subnet}}'),
    '172.28.0.0/24',
  );
});

test.serial('--force-new-cluster: applies --autolock, keeps it afterwards, and keeps the pool', async (t) => {
  const init = 'swarm init --force-new-cluster';
  await docker(first, `${init} --default-addr-pool 10.0.0.0/8`);
  t.not(await docker(first, 'info -f {{.Swarm.Cluster.DefaultAddrPool}}'), '[10.0.0.0/8]');
  const [key = 'no key'] =
    /SWMKEY-\S+/.exec(await docker(first, `${init} --autolock --availability drain`)) ?? [];
  await docker(first, init);
  t.is(await docker(first, 'swarm unlock-key -q'), key);
  t.is(await docker(first, 'node inspect self -f {{.Spec.Availability}}'), 'drain');
});
