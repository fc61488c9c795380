import type {
  AssignedSecretOrConfig,
  AssignedTask,
  NetworkInfo,
  NetworkState,
  NodeSelf,
  RoutePort,
} from '#proto/types/assignments.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import type { ConnectionCounts, Traffic } from '#proto/types/load.ts';
import type { NodeDescription, Revision, TaskStatus } from '#proto/types/objects.ts';
import type { Reach } from '#proto/types/reach.ts';
import type { TaskFault } from '#proto/types/states.ts';
import type { NodeFolder } from '../core/engine.ts';

/** Everything needed to run a task. */
export interface TaskContext {
  readonly task: AssignedTask;
  readonly revision: Revision;
  readonly node: NodeSelf & { readonly hostname: string };
  /** The networks that the task is attached to. */
  readonly networks: readonly NetworkInfo[];
}

/** Takes the reason for a delay, and undefined when the delay ends. */
export type Explain = (reason: string | undefined) => void;

export type TaskKey = AssignedTask['id'];

/** The part of a task's status that the executor provides: container, addresses, ports. */
export type RunInfo = Pick<
  TaskStatus,
  | 'container'
  | 'meshAddr'
  | 'imagePorts'
  | 'ports'
  | 'openPorts'
  | 'oomKill'
  | 'hasListened'
  | 'hasWrittenFiles'
  | 'error'
  | 'fault'
>;

export interface TaskExit {
  readonly code: number;
  /** The reason, if the process did not just end by itself: out of memory, unhealthy. */
  readonly error?: string;
  readonly fault?: TaskFault;
}

/**
 * Runs one task. All calls are idempotent: after a restart of the daemon, a new controller finds the container of the
 * old one. After a TemporaryError the call is repeated; any other error ends the task.
 */
export interface TaskController {
  /** Pulls the image and creates the container. */
  prepare(signal: AbortSignal, explain?: Explain): Promise<void>;
  /**
   * Starts the container and runs its hooks. Resolves when it is healthy and listens on its service's ports, or has exited with code 0;
   * throws if it fails before. While it does not listen, `explain` is called with the reason. If it still does not
   * listen at the end of the waiting time, resolves with that reason.
   */
  start(signal: AbortSignal, explain?: Explain): Promise<string | undefined>;
  /** Resolves when the process has exited. Stops a container that is unhealthy for too long. Calls `changed` when `info` changes. */
  wait(signal: AbortSignal, changed?: () => void): Promise<TaskExit>;
  /**
   * Waits for open connections to close after load balancing has stopped. `drainMs` returns the time limit, which may
   * change during the wait; without one, the limit is LIMITS.drainBusyMsMax.
   */
  drain(signal: AbortSignal, drainMs?: () => number | undefined): Promise<void>;
  /** Stops the container: hooks, stop signal, grace period, SIGKILL. Resolves at once if it does not run. */
  shutdown(signal: AbortSignal): Promise<void>;
  /** Removes the container with its networks and anonymous volumes. */
  remove(signal: AbortSignal): Promise<void>;
  /** Replaces the hooks of `shutdown`; see `AssignedTask.preStop`. Absent if the executor runs no commands. */
  setPreStop?(label: string): void;
  /** Replaces what the task may connect to, also while it runs. */
  setReach?(reach: Reach): void;
  /** Replaces the task from which `start` takes files over. */
  setPredecessor?(predecessor: AssignedTask['predecessor']): void;
  /** Makes the task refuse connections from its start on. */
  startClosed?(): void;
  /** Gives the task this folder at its start. */
  startWith?(folder: NodeFolder): void;
  /** Replaces the rules of `start` and `wait`, also during these calls. */
  setLifecycle?(lifecycle: AssignedTask['lifecycle']): void;
  /** Absent without the label `shoal.traffic.check`. */
  readonly traffic?: TaskTraffic | undefined;
  /** Resolves with `TaskStatus.writes`, and never rejects. Returns undefined if the task is not in a first start. */
  writes?(): Promise<NonNullable<TaskStatus['writes']>> | undefined;
  phase(): TaskPhase;
  info(): RunInfo;
  /** Absent if the executor's tasks have no network. */
  readonly routes?: TaskRoutes | undefined;
}

/** The HTTP routes of a task. They follow the labels of its service, so they can change while it runs. */
export interface TaskRoutes {
  /** Sets the routes for which `prepare`, `start` and `drain` check and wait, also during these calls. */
  set(routes: readonly RoutePort[] | undefined): void;
  /** Makes a running task with routes reachable for ingress nodes. Afterwards `info` has its address and its image's ports. */
  admit(): Promise<void>;
}

/** The traffic check of a running task. */
export interface TaskTraffic {
  readonly everyMs: number;
  /** Returns undefined while the task is paused. Never rejects. */
  check(signal: AbortSignal): Promise<TrafficResult | undefined>;
}

export interface TrafficResult {
  readonly kind: 'passes' | 'fails' | 'silent';
  readonly reason: string;
}

/** The state of a task's process. */
export type TaskPhase = 'unstarted' | 'running' | 'ended';

/** Resource usage of a running task since its start. */
export interface TaskUsage {
  readonly taskId: TaskKey;
  readonly cpuNs: number;
  /** Memory in use now, excluding reclaimable page cache. */
  readonly memoryBytes: number;
  /** Absent if the task shares the network of its node. */
  readonly connections?: ConnectionCounts;
  /** Since the start. Absent like `connections`. */
  readonly traffic?: Traffic;
}

export interface Executor {
  /** Describes this node's hardware, platform and engine. Called every 20 s. */
  describe(): Promise<NodeDescription>;
  controller(context: TaskContext): TaskController;
  /** Replaces the secrets and configs that tasks can get. They are kept in memory only. */
  provideSecretsAndConfigs(secretsAndConfigs: ReadonlyMap<SecretOrConfigId, AssignedSecretOrConfig>): void;
  /** Removes the containers of all tasks that are not in `keep`. Tries all of them before it throws a failure. */
  sweep(keep: ReadonlySet<TaskKey>, signal: AbortSignal): Promise<void>;
  /** Returns what the running tasks have used. Called every 10 s. */
  measure(): Promise<readonly TaskUsage[]>;
  /** Applies this state to the data plane. Resolves when packets are forwarded accordingly. */
  applyNetwork(state: NetworkState): Promise<void>;
}

/** A failure that may go away, such as an unreachable registry or peer. */
export class TemporaryError extends Error {
  constructor(message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'TemporaryError';
  }
}
