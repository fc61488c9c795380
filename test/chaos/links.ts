import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { LocalNode } from '#deploy/local/daemon.ts';
import { type Lan, namespaceOf, portOf, runCommand, runIgnoringErrors } from '#deploy/local/lan.ts';
import { findProgram } from '#proto/base/find-program.ts';
import { waitFor } from '#test/support/wait-for.ts';

/** An absolute path, because an npm package has a program of the same name. */
const NFT = '/usr/sbin/nft';

/** Runs a command in the node's network namespace. */
export function inNode(node: LocalNode, command: readonly string[], input?: string): Promise<string> {
  return runCommand(
    ['nsenter', `--net=/run/netns/${namespaceOf(node.cluster, node.name)}`, ...command],
    input,
  );
}

/** Keeps the node's packets in the cluster's subnet: daemons ask registries for the names of images. */
export async function fence(node: LocalNode, lan: Lan): Promise<void> {
  const rule = `oifname eth0 ip daddr != ${lan.prefix}.0/24 reject`;
  await inNode(node, [NFT, `table ip fence { chain out { type filter hook output priority 0; ${rule}; }; }`]);
}

/** Drops the packets that arrive at the node and fit `match`, an expression of nftables, until disposed of. */
export async function dropArriving(node: LocalNode, match: string): Promise<AsyncDisposable> {
  const chain = `chain in { type filter hook prerouting priority -500; iifname eth0 ${match} drop; }`;
  await inNode(node, [NFT, `table ip faults { ${chain}; }`]);
  return { [Symbol.asyncDispose]: async () => void (await inNode(node, [NFT, 'delete table ip faults'])) };
}

/** Drops all packets between the node and the other nodes, until disposed of. Clients on this machine still reach it. */
export async function cutOff(node: LocalNode): Promise<AsyncDisposable> {
  const others = `${node.address.replace(/\d+$/, '1')}-${node.address.replace(/\d+$/, '253')}`;
  const chains = [
    `chain in { type filter hook prerouting priority -500; iifname eth0 ip saddr ${others} drop; }`,
    `chain out { type filter hook postrouting priority 500; oifname eth0 ip daddr ${others} drop; }`,
  ];
  await inNode(node, [NFT, `table ip cut { ${chains.join('; ')}; }`]);
  return { [Symbol.asyncDispose]: async () => void (await inNode(node, [NFT, 'delete table ip cut'])) };
}

/**
 * Delays both directions of the node's link until disposed of. The packets pass wirefilter between two TAP devices,
 * because not every kernel has netem.
 */
export async function delayLink(
  node: LocalNode,
  { lan, folder, delayMs }: { readonly lan: Lan; readonly folder: string; readonly delayMs: number },
): Promise<AsyncDisposable> {
  const missing = ['vde_switch', 'wirefilter'].find((name) => findProgram(name) === undefined);
  if (missing !== undefined) throw new Error(`${missing} is missing: deploy/setup --release installs it`);
  await using stack = new AsyncDisposableStack();
  const port = portOf(lan, numberOf(node));
  const [near, far, bridge] = [`${port}a`, `${port}b`, `${port}c`];
  for (const link of [near, far, bridge]) stack.defer(() => runIgnoringErrors(['ip', 'link', 'del', link]));
  await ip([`tuntap add ${near} mode tap`, `tuntap add ${far} mode tap`, `link add ${bridge} type bridge`]);
  await ip([near, far, bridge].map((link) => `link set ${link} up`));
  const hub = join(folder, `hub-${node.name}`);
  stack.defer(() => rmSync(hub, { recursive: true, force: true }));
  stack.use(inBackground('vde_switch', ['--hub', '--tap', near, '--sock', hub]));
  await waitFor('the hub listens', () => existsSync(join(hub, 'ctl')));
  stack.use(inBackground('wirefilter', ['-v', `${hub}:tap://${far}`, '-d', `${delayMs}+${delayMs / 10}`]));
  stack.defer(() => ip([`link set ${port} master ${lan.bridge}`]));
  await ip([
    `link set ${near} master ${bridge}`,
    `link set ${far} master ${lan.bridge}`,
    `link set ${port} master ${bridge}`,
  ]);
  return stack.move();
}

/** Replaces the address of the node's interface, as a DHCP client does. */
export async function setAddress(node: LocalNode, address: string, gateway: string): Promise<void> {
  const commands = [
    'addr flush dev eth0',
    `addr add ${address}/24 dev eth0`,
    `route replace default via ${gateway}`,
  ];
  await inNode(node, ['ip', '-batch', '-'], commands.join('\n'));
}

/** Returns the node's place in the cluster, from 1 on. */
export function numberOf({ address }: LocalNode): number {
  return Number(address.split('.').at(-1));
}

async function ip(commands: readonly string[]): Promise<void> {
  await runCommand(['ip', '-batch', '-'], commands.join('\n'));
}

/** The input stays open, because these programs end with it. */
function inBackground(program: string, args: readonly string[]): AsyncDisposable {
  const child = spawn(program, args, { stdio: ['pipe', 'ignore', 'ignore'] });
  const ended = once(child, 'exit');
  return {
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL');
      await ended;
    },
  };
}
