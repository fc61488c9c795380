import type { NetworkId, NodeId, ServiceId } from '#proto/types/ids.ts';
import type { TaskLoad } from '#proto/types/load.ts';
import type { Task } from '#proto/types/objects.ts';
import type { CountedNodes } from '#scheduler/place.ts';
import type { Change, TableName } from '../store/changes.ts';
import type { Draft } from '../store/view.ts';
import type { Recommendation } from './autoscale/recommend.ts';

/**
 * What a pass covers: the whole cluster, or only some services and nodes. A controller may skip objects outside the scope
 * if they cannot need changes; it does not have to.
 */
export type Scope = 'all' | PartialScope;

export interface PartialScope {
  readonly services: ReadonlySet<ServiceId>;
  readonly nodes: ReadonlySet<NodeId>;
}

/** Input of a controller that is not in the store. The next leader builds it again. */
export interface ReconcileContext {
  readonly nowMs: number;
  readonly scope: Scope;
  /**
   * True if other passes serve the waiting tasks of services outside the scope: the last of those that follow at once, or one
   * for each such service.
   */
  readonly morePartsFollow: boolean;
  /** For each node, the version of the data plane that it has applied. */
  readonly appliedVersions: Pick<ReadonlyMap<NodeId, number>, 'get'>;
  /** Nodes that are down and whose machine does not answer: they send no requests to tasks. */
  readonly silentMachines: ReadonlySet<NodeId>;
  readonly usage: Usage;
  /** Absent in forecasts, which know no load. */
  readonly scaleAdvice?: ReadonlyMap<ServiceId, ScaleAdvice>;
  /** Absent in forecasts. */
  readonly loads?: TaskLoads;
}

/** What nodes have measured. */
export interface TaskLoads {
  /** Whether every node has had time to report to this leader. */
  readonly isComplete: boolean;
  /** Returns undefined if the node has not measured the task lately. */
  of(task: Task): TaskLoad | undefined;
}

/** How many tasks a service needs that has `current` tasks and follows its load. */
export interface ScaleAdvice extends Recommendation {
  readonly current: number;
}

/** What all tasks use of nodes and networks, counted up to `version` of the store. */
export interface Usage extends CountedNodes {
  readonly addresses: { of(id: NetworkId): AddressUsage | undefined };
}

/** Addresses of one network that tasks use, as numbers. */
export interface AddressUsage {
  /** Whether a task that has not ended has the address. */
  isHeld(address: number): boolean;
  /** Whether a stored task that has ended had the address. */
  wasHeld(address: number): boolean;
  /** The address of the task that was created last. */
  readonly newest: number | undefined;
}

export interface Plan {
  readonly changes: readonly Change[];
  /** Wall-clock time at which the controller must run again even if nothing changes before. */
  readonly requeueAtMs?: number;
}

/**
 * Compares desired with actual state and plans changes. A controller is pure and level-triggered: the same view gives the
 * same plan, and after the plan has been applied there is nothing left to plan. It only reads the draft; the caller applies
 * the changes before the next controller runs.
 */
export interface Controller {
  readonly name: string;
  /** Tables whose changes require a run of this controller. */
  readonly watches: readonly TableName[];
  plan(view: Draft, context: ReconcileContext): Plan;
}

/** Returns the services whose new and pending tasks a pass serves: what they wait for may have changed in any scope. */
export function servedServices({ scope, morePartsFollow }: ReconcileContext): 'all' | ReadonlySet<ServiceId> {
  return scope === 'all' || !morePartsFollow ? 'all' : scope.services;
}
