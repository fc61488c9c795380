import { controlService } from '#manager/api/forward.ts';
import { handlersOf } from '#manager/api/handlers.ts';
import type { RaftModules } from '#manager/consensus/consensus.ts';
import { openDispatcher } from '#manager/dispatcher/open.ts';
import { openControl, type WholeControl } from '#manager/features/control.ts';
import { leadWhenElected } from '#manager/features/duties.ts';
import type { WholeManager } from '#manager/features/routes.ts';
import type { ReplicatedStore } from '#manager/store/store.ts';
import { leaseService, volumeCallRoutes, volumeService } from '#manager/volumes/node-calls.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { nullMetrics } from '#proto/base/metrics.ts';
import type { Random } from '#proto/base/random.ts';
import { mayTake } from '#proto/http/access.ts';
import { rootsOnlyIdentity } from '#proto/rpc/identity.ts';
import type { ProcessState } from '../group/manager.ts';
import type { CallProcess, SimCalls } from './calls.ts';
import { checkSharedRows } from './shared-rows.ts';

export interface ControlPlaneModules {
  readonly calls: SimCalls;
  readonly random: Random;
  readonly log: Log;
  /** See SilentMachinesModules. */
  readonly answers: (address: string) => Promise<boolean>;
}

/** A running manager as its API uses it. */
export interface ControlPlane {
  readonly store: ReplicatedStore;
  readonly control: WholeControl;
}

/** Starts everything that a manager runs above its store, as in deploy/node/swarm/manager.ts. It ends with the process. */
export function startControlPlane(
  addr: string,
  process: CallProcess & { readonly owner: ProcessState },
  { calls, random, log, answers }: ControlPlaneModules,
): ControlPlane {
  const { consensus, membership } = process.owner.raftModules as RaftModules;
  const store = process.owner.store as ReplicatedStore;
  const shared = { clock: store.clock, storeClock: store.clock, random, log, store, consensus, membership };
  checkSharedRows(store);
  const { nodeId } = process.peer;
  const dialer = calls.dialer(process);
  const dispatcher = openDispatcher({ ...shared, nodeId, dialer, metrics: nullMetrics });
  const { dispatcher: Dispatcher, leaderReports: LeaderReports } = dispatcher;
  leadWhenElected(
    { ...shared, dispatcher },
    {
      ...shared,
      answers,
      metrics: nullMetrics,
      sendHttp: () => Promise.reject(new Error('a simulation has no servers')),
    },
  );
  const images = { resolve: () => Promise.reject(new ShoalError('UNAVAILABLE', 'there is no registry')) };
  const control = openControl({ pinImages: false }, { ...shared, images, identity: rootsOnlyIdentity('') });
  // Reports of volumes need no logs, loads or copies of the store.
  const manager = { nodeId, store, consensus, dialer, control } as unknown as WholeManager;
  const api = { manager: () => manager, clock: process.owner.clock, permits: mayTake };
  const Control = controlService(manager, {
    ...api,
    routes: volumeCallRoutes(handlersOf<WholeManager>(api)),
  });
  calls.serve(addr, process, {
    Dispatcher,
    LeaderReports,
    Control,
    Volumes: volumeService({ ...api, repositories: { list: () => Promise.resolve([]) } }),
    VolumeLeases: leaseService(api),
  });
  return { store, control };
}
