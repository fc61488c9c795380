import { fenceContainer } from '#agent/core/containers/fencing.ts';
import { type ManagerCallsModules, managerCalls } from '#agent/session/manager-calls.ts';
import { Leases } from '#agent/volumes/leases.ts';
import type { LeaseTerms } from '#agent/volumes/plan/lease-terms.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Implementation, PeerIdentity, RpcServer } from '#proto/rpc/types.ts';
import type { Machine } from '../../machine.ts';
import { withRunning } from './running.ts';

interface Modules extends ManagerCallsModules {
  readonly machine: Pick<Machine, 'engine'>;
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
    clock,
    log: log.child('leases'),
  });
  const service: Implementation<'VolumeLeases'> = {
    renew: async ({ names }, { peer }) => ({
      names: leases.grantedTo((peer as PeerIdentity).nodeId).filter((name) => names.includes(name)),
    }),
  };
  peerServer.add('VolumeLeases', 'node', service);
  stack.defer(() => peerServer.remove('VolumeLeases'));
  return stack.use(leases);
}
