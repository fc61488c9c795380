import { spawn } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { messageOf } from '#proto/base/errors.ts';

/** The network of a local cluster: a bridge on the host, with an address for the host itself. */
export interface Lan {
  /** Bridge device on the host. */
  readonly bridge: string;
  /** The first three bytes of a /24 subnet, for example 10.90.0. */
  readonly prefix: string;
}

/** Where `ip netns` keeps its namespaces. */
export const NAMESPACES = '/run/netns';

const HOST_PART = 254;
const MTU = 1500;

/** Returns the host's address: the source of requests from outside the cluster. */
export function hostAddress(lan: Lan): string {
  return `${lan.prefix}.${HOST_PART}`;
}

/** Returns the address of node `number`, starting at 1. */
export function nodeAddress(lan: Lan, number: number): string {
  return `${lan.prefix}.${number}`;
}

/** Returns the name of the cluster's bridge, at most 15 characters. */
export function bridgeName(cluster: string): string {
  return `shl-${cluster}`.slice(0, 15);
}

/** Creates the bridge with a /24 subnet to which this machine has no route yet. */
export async function openLan(cluster: string): Promise<Lan> {
  const bridge = bridgeName(cluster);
  await runCommand(['ip', 'link', 'add', 'dev', bridge, 'mtu', String(MTU), 'up', 'type', 'bridge']);
  try {
    const lan = { bridge, prefix: await claimPrefix(bridge) };
    await runCommand(['ip', 'addr', 'add', `${hostAddress(lan)}/24`, 'dev', bridge, 'noprefixroute']);
    return lan;
  } catch (error) {
    await closeLan({ bridge });
    throw error;
  }
}

export async function closeLan(lan: Pick<Lan, 'bridge'>): Promise<void> {
  await runIgnoringErrors(['ip', 'link', 'del', 'dev', lan.bridge]);
}

/** Routes a free subnet to the bridge. The kernel refuses a second route, so clusters that start at once get different ones. */
async function claimPrefix(bridge: string): Promise<string> {
  const taken = new Set(routesOf(await readFile('/proc/net/route', 'utf8')));
  for (let second = 90; second < 120; second++) {
    const prefix = `10.${second}.0`;
    if (!taken.has(prefix) && (await addRoute(prefix, bridge))) return prefix;
  }
  throw new Error(
    'no free network for a local cluster: 10.90.0.0/24 to 10.119.0.0/24 all have routes on this machine',
  );
}

/** Returns false if the subnet has a route already. */
async function addRoute(prefix: string, bridge: string): Promise<boolean> {
  try {
    await runCommand(['ip', 'route', 'add', `${prefix}.0/24`, 'dev', bridge]);
    return true;
  } catch (error) {
    if (messageOf(error).includes('File exists')) return false;
    throw error;
  }
}

/** Returns the first three bytes of all destinations in /proc/net/route (hexadecimal, least significant byte first). */
function routesOf(table: string): string[] {
  return table
    .split('\n')
    .slice(1)
    .map((line) => line.split('\t')[1])
    .filter((destination) => destination !== undefined)
    .map((hex) => [6, 4, 2].map((at) => Number.parseInt(hex.slice(at, at + 2), 16)).join('.'));
}

/** Returns the name of the node's network namespace in `ip netns`. */
export function namespaceOf(cluster: string, node: string): string {
  return `shoal-${cluster}-${node}`;
}

/** Creates the node's network namespace with an interface on the bridge. */
export async function addNode(lan: Lan, cluster: string, node: string, number: number): Promise<void> {
  const namespace = namespaceOf(cluster, node);
  const port = portOf(lan, number);
  await runCommand(['ip', 'netns', 'add', namespace]);
  const host = [
    `link add dev ${port} mtu ${MTU} type veth peer name eth0 netns ${namespace}`,
    `link set dev ${port} master ${lan.bridge} up`,
  ];
  await runCommand(['ip', '-batch', '-'], host.join('\n'));
  const inside = [
    'link set dev lo up',
    `addr add ${nodeAddress(lan, number)}/24 dev eth0`,
    'link set dev eth0 up',
    `route add default via ${hostAddress(lan)}`,
  ];
  await runCommand(['ip', '-n', namespace, '-batch', '-'], inside.join('\n'));
}

/** Returns the name of the bridge port of node `number`. */
export function portOf({ bridge }: Pick<Lan, 'bridge'>, number: number): string {
  return `${bridge.slice(0, 10)}.${number}`;
}

/** Removes the node's link, then its namespace. Deleting only the namespace would remove the link with a delay. */
export async function removeNode(lan: Lan, cluster: string, node: string, number: number): Promise<void> {
  await runIgnoringErrors(['ip', 'link', 'del', 'dev', portOf(lan, number)]);
  await runIgnoringErrors(['ip', 'netns', 'del', namespaceOf(cluster, node)]);
}

/** A command that ended with a non-zero exit code. The message contains its output. */
class ProgramError extends Error {
  readonly exitCode: number | null;

  constructor(command: readonly string[], exitCode: number | null, output: string) {
    super(`${command.join(' ')}: exit ${exitCode}: ${output.trim()}`);
    this.name = 'ProgramError';
    this.exitCode = exitCode;
  }
}

/** Runs a command and returns its output. `input` is written to its standard input. */
export function runCommand(command: readonly [string, ...string[]], input?: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const [file, ...args] = command;
    const child = spawn(file, args, { stdio: ['pipe', 'pipe', 'pipe'] });
    let stdout = '';
    let stderr = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr += text));
    child.on('error', reject);
    child.on('close', (code) => {
      if (code === 0) resolve(stdout);
      else reject(new ProgramError(command, code, stderr || stdout));
    });
    // Ignore write errors: a program may exit without reading its input, and its exit code decides.
    child.stdin.on('error', () => undefined).end(input ?? '');
  });
}

/** Like runCommand(), but ignores errors. For removing objects that may not exist. */
export async function runIgnoringErrors(command: readonly [string, ...string[]]): Promise<void> {
  await runCommand(command).catch(() => undefined);
}
