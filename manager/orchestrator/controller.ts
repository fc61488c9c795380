import type { DeploymentId } from '#proto/types/deployment.ts';
import type { NetworkId, NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import type { ErrorCounts } from '#proto/types/ingress/measured-requests.ts';
import type { TaskLoad } from '#proto/types/load.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import type { CountedNodes } from '#scheduler/node-loads.ts';
import type { Change } from '../store/changes.ts';
import type { Draft } from '../store/view.ts';
import type { Recommendation } from './autoscale/recommend.ts';
import type { Comparison } from './rollout/requests.ts';

/** The services, nodes, volumes and stacks that a pass covers. They may have been removed from the store. */
export interface Scope {
  readonly services: ReadonlySet<ServiceId>;
  readonly nodes: ReadonlySet<NodeId>;
  /** By name. `volumesInScope` adds the volumes of `services`. */
  readonly volumes: ReadonlySet<string>;
  /** By name. `stacksInScope` adds the stacks of `services` that are being deployed. */
  readonly stacks: ReadonlySet<string>;
}

/** What the leader knows apart from the store. Each field comes from a `LeaderInput`, and may be absent in forecasts. */
export interface Observations {
  /** For each node, the version of the data plane that it has applied. */
  readonly appliedVersions?: Pick<ReadonlyMap<NodeId, number>, 'get'>;
  /** Nodes that are down and whose machine does not answer: they send no requests to tasks. */
  readonly silentMachines?: ReadonlySet<NodeId>;
  readonly scaleAdvice?: ReadonlyMap<ServiceId, ScaleAdvice>;
  readonly loads?: TaskLoads;
  readonly requests?: RouteRequests;
  /**
   * The images of deployments in the stage `fetching`. A deployment without an entry is pending: its fetch is about to start.
   * If the whole field is absent, no images are fetched ahead, and the stage ends at once.
   */
  readonly imageFetches?: Pick<ReadonlyMap<DeploymentId, ImageFetch>, 'get'>;
  /** By volume: why nodes keep failing to write its pending files. If the field is absent, no writes are awaited. */
  readonly fileWrites?: Pick<ReadonlyMap<string, string>, 'get'>;
  /** The last log lines of the tasks whose failure has ended a deployment. If the field is absent, none are awaited. */
  readonly failureLogs?: Pick<ReadonlyMap<TaskId, readonly string[]>, 'get'>;
}

/** Whether the nodes have the images of a deployment. A fetch has a time limit, so it does not stay pending. */
export type ImageFetch =
  | { readonly state: 'pending'; readonly waitingFor: readonly ImageOnNode[] }
  | { readonly state: 'done' }
  /** `message` is a sentence that names the image, the node and the cause. */
  | { readonly state: 'failed'; readonly service: string; readonly message: string };

export interface ImageOnNode {
  /** Name of the service that needs the image. */
  readonly service: string;
  readonly image: string;
  /** Hostname of the node. */
  readonly node: string;
}

export interface ReconcileContext extends Observations {
  readonly nowMs: number;
  /** The time of this leader's first pass. Absent in forecasts. */
  readonly leadsSinceMs?: number;
  readonly scope: Scope;
  readonly usage: Usage;
  /** The pass is part of a forecast: no client writes further services, and updates do not wait for dependencies. */
  readonly isForecast?: boolean;
}

/** The load of tasks, as measured by their nodes. */
export interface TaskLoads {
  /** Whether every node has had time to report to this leader. */
  readonly isComplete: boolean;
  /** Returns undefined if the node has not measured the task lately. */
  of(task: Task): TaskLoad | undefined;
}

/** The requests of routes, as measured by the ingress nodes. Its times can be compared only with each other. */
export interface RouteRequests {
  /** Returns undefined if the node's newest measurement is overdue. */
  measuredSpanOf(nodeId: NodeId): MeasuredSpan | undefined;
  /** Returns when a service that may sleep last had a request, open or ended; undefined if this leader knows of none. */
  lastRequestMsOf(serviceId: ServiceId): number | undefined;
  /** Whether a request waits for a service that may sleep. */
  isAwaited(serviceId: ServiceId): boolean;
  /** Returns the requests of the service's canaries and of its other tasks, over periods of different length. */
  comparisonsOf(service: Service): readonly Comparison[];
  recentOf(serviceId: ServiceId): RecentRequests | undefined;
}

/** The requests of one service in the last ten minutes. The tests choose its tasks by their spec version. */
export interface RecentRequests {
  readonly lastMinute: ErrorCounts;
  /** The number of requests in the periods after the last one that had an error. */
  readonly sinceLastError: number;
  /** For how long it has failed requests without a minute's pause; undefined if it does not. */
  readonly failingForMs: number | undefined;
  total(includes: (specVersion: number) => boolean): ErrorCounts;
  /** Returns the last requests from the time on that gives the highest share of errors, so that a new fault counts in full. */
  worst(includes: (specVersion: number) => boolean): ErrorCounts;
}

/** A time that measurements cover without a gap. */
export interface MeasuredSpan {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** The number of tasks recommended for an autoscaled service at a time when it had `current` tasks. */
export interface ScaleAdvice extends Recommendation {
  readonly current: number;
}

/** The node resources and network addresses that tasks use, counted up to `version` of the store. */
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
  /** Runs of `changes` that must be applied all or not at all, so truncation must not divide them. See `indivisible`. */
  readonly groups?: readonly (readonly Change[])[];
  /** Wall-clock time at which the controller must run again even if nothing changes before. */
  readonly requeueAtMs?: number;
}

/**
 * Compares desired with actual state and plans changes. A controller is pure and level-triggered: the same view gives the
 * same plan, and after the plan has been applied there is nothing left to plan. It only reads the draft; the caller applies
 * the changes before the next controller runs. The caller truncates a long plan, so urgent changes must come first.
 */
export interface Controller {
  readonly name: string;
  plan(view: Draft, context: ReconcileContext): Plan;
}
