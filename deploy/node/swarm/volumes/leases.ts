import { fenceContainer } from '#agent/core/containers/fencing.ts';
import { type ManagerCallsModules, managerCalls } from '#agent/session/manager-calls.ts';
import type { KnownManager } from '#agent/session/managers.ts';
import type { KeeperOrders } from '#agent/volumes/lease-keeper.ts';
import { Leases } from '#agent/volumes/leases.ts';
import { keptTasksOf, type LeaseTerms } from '#agent/volumes/plan/lease-terms.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { identityOf } from '#proto/rpc/tls.ts';
import type { IdentitySource, Implementation, PeerIdentity, RpcServer } from '#proto/rpc/types.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import type { KeeperConfig } from '../../lease-keeper/config.ts';
import { leaseKeeperProcess } from '../../lease-keeper/process.ts';
import type { Machine } from '../../machine.ts';
import { processOf, withRunning } from './running.ts';

interface Modules extends ManagerCallsModules {
  readonly machine: Pick<Machine, 'engine' | 'leaseKeeper'>;
  readonly identity: Pick<IdentitySource, 'current'>;
  /** Empty until the session is open. */
  readonly managers: () => readonly KnownManager[];
  readonly peerServer: Pick<RpcServer, 'add' | 'remove'>;
  readonly clock: Clock;
  readonly log: Log;
}

/** The key of the terms among the engine's facts. */
export const LEASE_TERMS = 'volume-leases';

/** Renews the leases of this node's volumes, and grants those of other nodes, until the stack is disposed of. */
export function openLeases(modules: Modules, stack: AsyncDisposableStack): Leases {
  const { machine, dialer, peerServer, clock, log } = modules;
  const { state } = machine.engine.modules;
  const callManager = managerCalls('VolumeLeases', modules);
  const keeper = stack.use(leaseKeeperProcess(machine.leaseKeeper, modules));
  const leases = new Leases({
    storage: {
      read: () => state.facts.get(LEASE_TERMS) as LeaseTerms | undefined,
      write: (terms) => state.facts.put(LEASE_TERMS, terms),
    },
    async ask(peerAddr, names, signal) {
      const request = { names: [...names] };
      const reply = peerAddr
        ? dialer.client('VolumeLeases', peerAddr, 'node').renew(request, { signal })
        : callManager(signal, (client, opts) => client.renew(request, opts));
      return (await reply).names;
    },
    fence: (taskId, leftMs) =>
      withRunning(machine.engine, taskId, (netns, spec) => fenceContainer(spec, netns, leftMs, { clock })),
    instructKeeper: async (orders) => void (await keeper.apply(keeperConfigOf(orders, modules))),
    clock,
    log: log.child('leases'),
  });
  const service: Implementation<'VolumeLeases'> = {
    renew: async ({ names }, { peer }) => ({
      names: leases.renewFor((peer as PeerIdentity).nodeId).filter((name) => names.includes(name)),
      serving: [],
      taskIds: [],
      addresses: [],
    }),
  };
  peerServer.add('VolumeLeases', 'node', service);
  stack.defer(() => peerServer.remove('VolumeLeases'));
  return stack.use(leases);
}

function keeperConfigOf(orders: KeeperOrders, { machine, identity, managers }: Modules): KeeperConfig {
  const tasks = keptTasksOf(orders).flatMap((id) => processOf(machine.engine, id) ?? []);
  if (tasks.length === 0) return {};
  const self = identityOf(identity.current().certificate).nodeId;
  const others = managers().flatMap(({ nodeId, addr }) => (nodeId === self ? [] : addr));
  const place = machine.leaseKeeper;
  return {
    work: { release: SHOAL_VERSION, place, orders, tasks, managers: others, identity: identity.current() },
  };
}
