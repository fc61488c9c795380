import { readFileSync } from 'node:fs';
import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { runNftScript } from './net-program.ts';

/* Rules in a container's network namespace that hold its packets back. The kernel enforces them, whatever the daemon does. */

const TABLE = 'inet shoal_lease';
const CLOSED_TABLE = 'inet shoal_closed';
const HOOKS = { input: 'iif', output: 'oif' };

/** Lets the packets of a namespace pass for `leftMs()` from now, and afterwards only those on its loopback device. */
export async function setFence(
  netns: string,
  leftMs: () => number,
  modules: { readonly clock: Pick<Clock, 'timer'> },
): Promise<void> {
  await run(netns, fenceCommands(leftMs), modules);
}

/** Like `setFence`, but throws and changes nothing if the namespace has no fence. */
export async function extendFence(
  netns: string,
  leftMs: () => number,
  modules: { readonly clock: Pick<Clock, 'timer'> },
): Promise<void> {
  await transact(netns, fenceCommands(leftMs), modules);
}

/**
 * Two limits apply. The elements of the set expire whatever happens to the wall clock. The rule has the wall time, which also
 * holds if the daemon hangs between computing and applying it, or if the machine is suspended.
 */
function fenceCommands(leftMs: () => number): string[] {
  // In this order, so that a delay in between shortens the lease.
  const [nowMs, timeoutMs] = [kernelWallMs(), Math.floor(leftMs())];
  const chains = Object.entries(HOOKS).flatMap(([hook, device]) => [
    `add chain ${TABLE} ${hook} { type filter hook ${hook} priority raw; policy drop; }`,
    `flush chain ${TABLE} ${hook}`,
    `add rule ${TABLE} ${hook} ${device} lo accept`,
    `add rule ${TABLE} ${hook} meta nfproto @lease meta time < ${Math.floor((nowMs + Math.max(0, timeoutMs)) / 1_000)} accept`,
  ]);
  const elements = ['ipv4', 'ipv6'].map((family) => `${family} timeout ${timeoutMs}ms`);
  const set = [`add set ${TABLE} lease { type nf_proto; flags timeout; }`, `flush set ${TABLE} lease`];
  return [
    ...set,
    ...(timeoutMs > 0 ? [`add element ${TABLE} lease { ${elements.join(', ')} }`] : []),
    ...chains,
  ];
}

export function removeFence(netns: string, modules: { readonly clock: Pick<Clock, 'timer'> }): Promise<void> {
  return run(netns, [`delete table ${TABLE}`], modules);
}

/** Answers others as if nothing listened. The namespace's own connections work. */
export function refuseConnections(
  netns: string,
  modules: { readonly clock: Pick<Clock, 'timer'> },
): Promise<void> {
  const rule = `add rule ${CLOSED_TABLE} input iif != lo ct state new meta l4proto`;
  const commands = [
    `add chain ${CLOSED_TABLE} input { type filter hook input priority filter; }`,
    `${rule} tcp reject with tcp reset`,
    `${rule} { udp, sctp } reject`,
  ];
  return run(netns, commands, modules, CLOSED_TABLE);
}

export function acceptConnections(
  netns: string,
  modules: { readonly clock: Pick<Clock, 'timer'> },
): Promise<void> {
  return run(netns, [`delete table ${CLOSED_TABLE}`], modules, CLOSED_TABLE);
}

function run(
  netns: string,
  commands: readonly string[],
  modules: { readonly clock: Pick<Clock, 'timer'> },
  table = TABLE,
): Promise<void> {
  return transact(netns, [`add table ${table}`, ...commands], modules);
}

async function transact(
  netns: string,
  commands: readonly string[],
  modules: { readonly clock: Pick<Clock, 'timer'> },
): Promise<void> {
  const error = await runNftScript(netns, [...commands, ''].join('\n'), [], modules);
  if (error !== undefined) throw new ShoalError('INTERNAL', `nft: ${error}`);
}

/** The time that the rule is compared with, up to a second early. A library may give a process another one. */
function kernelWallMs(): number {
  const [, bootSeconds] = /^btime (\d+)$/m.exec(readFileSync('/proc/stat', 'latin1')) ?? [];
  return (Number(bootSeconds) + Number.parseFloat(readFileSync('/proc/uptime', 'latin1'))) * 1_000;
}
