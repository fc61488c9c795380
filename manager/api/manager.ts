import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { AccessCheck } from '#proto/http/access.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { TimeWithoutLeader } from '../consensus/client/leadership-timer.ts';
import type { Consensus } from '../consensus/consensus.ts';
import type { Control } from '../control/control.ts';
import type { MeasuredLoads } from '../dispatcher/measured-loads.ts';
import type { RouteRequests } from '../orchestrator/controller.ts';
import type { Store, StoreCopy } from '../store/view.ts';
import type { SwarmLifecycle } from './lifecycle.ts';

/** The modules of a running manager that the API uses. */
export interface ManagerApiModules {
  readonly nodeId: NodeId;
  readonly store: Pick<Store, 'view' | 'readBarrier' | 'copy' | 'subscribe'>;
  readonly consensus: Pick<Consensus, 'leadership' | 'onLeadership' | 'members' | 'status'>;
  readonly dialer: Pick<RpcDialer, 'client'>;
  readonly control: Control;
  /** Returns a `control` that writes to a copy of the store. */
  controlOf(copy: StoreCopy, random: Random): this['control'];
  /** The measured resource usage of tasks; available only on the leader. */
  readonly loads: Pick<MeasuredLoads, 'of'>;
  /** The requests of routes; available only on the leader. */
  readonly requests?: RouteRequests;
  /** Returns how long there has been no leader, or undefined if there is one. */
  readonly leaderless?: () => TimeWithoutLeader | undefined;
  /** Returns how long the present leader has been known. */
  readonly leaderForMs?: () => number;
  /** Returns whether the disk of the Raft log is full. This manager then accepts no writes and replicates no log entries. */
  readonly diskFull?: () => boolean;
  /** Returns the message of this node's ClockOff condition; undefined if the condition is not set. */
  readonly clockOff?: () => string | undefined;
}

export const DISK_FULL =
  'The disk of this manager is full: until it has free space, it accepts no changes and receives none from other managers. ' +
  'Use another manager, or read the last state of this one with ?stale=1.';

/**
 * Why this node cannot answer for the cluster: it is in no swarm, it is a worker, its manager has not started (or has
 * no contact to the others), its state is locked, or its certificate has expired.
 */
export type NoManager = 'inactive' | 'worker' | 'starting' | 'locked' | 'expired';

/** `More` is what a feature needs of the manager besides its core. */
export interface ClusterApiModules<More = unknown> {
  /** Called for each request, because a node's role can change. */
  readonly manager: () => (ManagerApiModules & More) | NoManager;
  readonly lifecycle: SwarmLifecycle;
  readonly permits: AccessCheck;
  readonly clock: Clock;
  readonly log: Log;
}

const REFUSALS: Readonly<Record<NoManager, string>> = {
  inactive:
    'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again.',
  worker:
    "This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state. Please run this command on a manager node or promote the current node to a manager.",
  starting:
    'This node is not a swarm manager. Manager is being prepared or has trouble connecting to the cluster.',
  locked:
    'Swarm is encrypted and needs to be unlocked before it can be used. Please use "docker swarm unlock" to unlock it.',
  expired: 'Swarm certificates have expired. To replace them, leave the swarm and join again.',
};

/** Returns this node's manager. Throws NOT_MANAGER with Docker's message if there is none. */
export function requireManager<Manager extends object>({
  manager,
}: {
  manager: () => Manager | NoManager;
}): Manager {
  const found = manager();
  if (typeof found === 'string') throw refusalOf(found);
  return found;
}

/** Returns the NOT_MANAGER error with Docker's message. */
export function refusalOf(reason: NoManager): ShoalError {
  return new ShoalError('NOT_MANAGER', REFUSALS[reason]);
}
