import { type ManagerCall, managerCalls } from '#agent/session/manager-calls.ts';
import type { AskForLeases } from '#agent/volumes/lease-grants.ts';
import { type KeeperOrders, type KeeperReport, LeaseKeeper } from '#agent/volumes/lease-keeper.ts';
import { keepsAnything } from '#agent/volumes/plan/lease-terms.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { SimNode } from '../cluster/node.ts';
import type { Owner } from '../time.ts';
import type { RunnerModules } from './runners.ts';

export interface KeeperModules extends Pick<RunnerModules, 'reach'> {
  /** Returns what another process on the machine works with. */
  readonly startProcess: (owner: Owner) => { readonly clock: Clock; readonly dialer: RpcDialer };
  readonly log: Log;
}

export function askerOf(
  node: SimNode,
  {
    reach,
    callManager,
  }: Pick<RunnerModules, 'reach'> & { readonly callManager: ManagerCall<'VolumeLeases'> },
  report?: KeeperReport,
): AskForLeases {
  return async (peerAddr, names, signal) => {
    if (peerAddr !== undefined) return reach(peerAddr)?.leases?.renewFor(node.id) ?? [];
    const request = { names: [...names], ...report };
    return (await callManager(signal, (client, opts) => client.renew(request, opts))).names;
  };
}

/** As in deploy/node/lease-keeper. */
export function instructKeeper(node: SimNode, orders: KeeperOrders, modules: KeeperModules): void {
  if (!keepsAnything(orders)) return node.endKeeper();
  node.keeper ??= startKeeper(node, modules);
  node.keeper.leases.follow(orders);
}

function startKeeper(
  node: SimNode,
  { startProcess, reach, log }: KeeperModules,
): NonNullable<SimNode['keeper']> {
  const owner: Owner = { heldUntilMs: 0, gone: false };
  const { clock, dialer } = startProcess(owner);
  let turn = 0;
  const manager = (failed: string | undefined): string | undefined => {
    const others = node.managers.filter(({ addr }) => addr !== node.controlAddr);
    if (failed !== undefined) turn += 1;
    return others[turn % others.length]?.addr;
  };
  const callManager = managerCalls('VolumeLeases', { dialer, manager });
  const leases = new LeaseKeeper({
    ...{ clock, log },
    ask: (report) => askerOf(node, { reach, callManager }, report),
    isRunning: (id) => node.executor.running().includes(id),
    extendFence: async (id, leftMs) => void (owner.gone || node.kernel.extendFence(id, leftMs)),
    probeDisk: async () => node.requireDisk(),
  });
  return { owner, leases };
}
