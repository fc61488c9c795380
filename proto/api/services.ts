import type { JobRun } from '../types/objects.ts';
import type { ServiceSettings } from '../types/settings/read.ts';
import type { UpdateState } from '../types/states.ts';
import type { RolloutCause, RolloutResult } from '../types/verdict.ts';
import type { CreatedJson } from './docker.ts';
import { operation } from './operation.ts';

/** An item of GET /shoal/secrets and GET /shoal/configs, which are sorted by name. */
export interface UseView {
  readonly ID: string;
  readonly Name: string;
  readonly Project: string;
  /** Present if this is an earlier version, which is kept for rollbacks: the name of the current one. */
  readonly VersionOf?: string;
  readonly CreatedAt: string;
  /** The services whose tasks or routes use it. */
  readonly Services: readonly string[];
  readonly OtherUses: readonly ('backups' | 'certificates')[];
}

/** The resource usage of a service's running tasks; the response of GET /shoal/services/{id}/load. */
export interface ServiceLoadView {
  readonly ID: string;
  readonly Name: string;
  readonly Tasks: readonly TaskLoadView[];
  /** Present if the service is autoscaled. */
  readonly Scaling?: ScalingView;
  /** Present if the service scales to zero: whether it sleeps, or why it does not. */
  readonly Sleep?: string;
}

/** The load of one task. Values are absent if its node has sent none for 30 seconds, or has measured it only once. */
export interface TaskLoadView {
  readonly ID: string;
  readonly Slot: number;
  readonly Node: string;
  readonly NanoCPUs?: number;
  readonly MemoryBytes?: number;
  readonly ConnectionsPerSecond?: number;
  /** Present if the service has routes. */
  readonly RequestsPerSecond?: number;
}

/** The state of a service's autoscaling, in replies of the API. */
export interface ScalingView {
  readonly Min: number;
  readonly Max: number;
  /** The last time that autoscaling changed the number of tasks. */
  readonly LastChange?: {
    /** RFC 3339. */
    readonly At: string;
    readonly From: number;
    readonly To: number;
    readonly Reason: string;
  };
  /** The average of the measured tasks and the target, such as `cpu 91% of the limit, target 70%`. Only the leader knows it. */
  readonly Targets?: readonly string[];
}

/** Why the tasks of a service are where they are; also the response of GET /shoal/services/{id}/explain. */
export interface ServiceExplanation {
  readonly ID: string;
  readonly Name: string;
  /** For each slot, the newest task that should run, else the newest. */
  readonly Tasks: readonly TaskExplanation[];
  /** Names of the nodes that could run one more task now. */
  readonly FittingNodes: readonly string[];
  /** Why the other nodes could not. A node can appear under several reasons. */
  readonly Refusals: readonly RefusalView[];
  /** The named volumes of the service; absent if it has none. */
  readonly Volumes?: readonly VolumeExplanation[];
  /** Present if its tasks are placed by memory, and their need is known. */
  readonly Memory?: MemoryExplanation;
  /** Whether running tasks are being moved because a user requested a rebalance. */
  readonly Rebalancing?: boolean;
  /** Names of the fitting nodes to which that rebalance moves no task yet, because tasks have recently failed there. */
  readonly AvoidedNodes?: readonly string[];
  /** The ids of the tasks with the new spec; present while an update waits for its canaries. */
  readonly Canaries?: readonly string[];
  /** Present if the service is autoscaled. */
  readonly Scaling?: ScalingView;
  /** The deployment of its stack whose settings each task has, by the task's id, as far as that is kept. */
  readonly Deployments?: Readonly<Record<string, number>>;
}

export interface MemoryExplanation {
  /** What one task is expected to need. */
  readonly TaskBytes: number;
  /** That is its reservation, and no measurement. */
  readonly IsReserved?: true;
  /** The nodes that could run one more task. `FreeBytes` is negative if a node's tasks are expected to need more than it has. */
  readonly Nodes: readonly {
    readonly Name: string;
    readonly FreeBytes: number;
    readonly TotalBytes: number;
  }[];
}

export interface TaskExplanation {
  readonly ID: string;
  readonly Name: string;
  readonly State: string;
  /** Name of the node; absent for a task that has none. */
  readonly Node?: string;
  readonly Reason: string;
  /** The task has ended, and the restart policy starts no other. */
  readonly Final?: true;
  /** The task is a job or step that is left to finish on a drained node. */
  readonly Finishing?: true;
}

export interface RefusalView {
  readonly Nodes: readonly string[];
  readonly Reason: string;
  /** What the user can change so that these nodes fit. */
  readonly Remedy: string;
  /** Whether the remedy alone lets a node run the task. */
  readonly Sufficient: boolean;
}

/** What a named volume means for the placement of a service's tasks. */
export interface VolumeExplanation {
  readonly Name: string;
  /** Name of the node that has the data; absent if the service's tasks do not follow the volume, or it has no node yet. */
  readonly Node?: string;
  readonly SizeBytes?: number;
  readonly Reason: string;
}

/** When a job runs and has run; also the response of GET /shoal/services/{id}/schedule. Times are in ISO 8601. */
export interface ScheduleView {
  readonly ID: string;
  readonly Name: string;
  readonly Schedule: string;
  readonly TimeZone: string;
  readonly Concurrency: ServiceSettings['concurrency'];
  readonly Suspended: boolean;
  /** The next scheduled time; absent while the schedule is suspended. */
  readonly Next?: string;
  /** The last runs, newest first. */
  readonly Runs: readonly RunView[];
}

export interface RunView {
  readonly Scheduled: string;
  readonly Started: string;
  /** Absent while the run is in progress. */
  readonly Ended?: string;
  readonly Result: 'running' | NonNullable<JobRun['result']>;
  readonly Error?: string;
}

/** One spec that a service had or has; part of the response of GET /shoal/services/{id}/revisions. */
export interface RevisionView extends Partial<VerdictView> {
  readonly Revision: number;
  readonly CreatedAt: string;
  /** The caller who has written the spec, or `(automatic)`; absent if unknown. */
  readonly Author?: string;
  /** The last message of the update to this spec; absent if no tasks were updated. */
  readonly Outcome?: string;
  readonly Spec: object;
}

/** The reply to a rollback: the ids of the services that changed. */
export interface RestoredView {
  readonly Services: readonly string[];
}

export interface VerdictView {
  readonly Result: RolloutResult;
  /** The number of slots that were judged. */
  readonly Slots: number;
  /** Why it has failed; after a success, a failure that was allowed or has passed. */
  readonly Cause?: CauseView;
}

export interface CauseView {
  readonly Kind: RolloutCause['kind'];
  readonly Message: string;
  readonly TaskID?: string;
  readonly ExitCode?: number;
}

/** The rollout of a service's current spec. It has no `Result` while it goes on. */
export interface RolloutView extends Partial<VerdictView> {
  readonly Service: string;
  /** The version of the service at which it got this spec. */
  readonly SpecVersion: number;
  readonly Activity: 'starting' | 'updating' | 'going-back' | 'running-job';
  /** The leader has restored this spec, because the update from it had failed for this cause. */
  readonly RolledBack?: CauseView;
  readonly UpdateStatus?: { readonly State: UpdateState; readonly Message: string };
  readonly HasVolumes: boolean;
  readonly Ready: number;
  readonly Desired: number;
  readonly WaitsFor?: string;
  /** The leader's time, for `since`. */
  readonly Now: string;
}

/** What a one-off task has instead of the service's settings. */
export interface RunJson {
  readonly Args?: readonly string[];
  readonly Entrypoint?: readonly string[];
  readonly Env?: readonly string[];
  readonly User?: string;
  readonly Dir?: string;
  /**
   * The container starts when the caller has attached to it, which needs the right `exec`. `optional`: without that right, it
   * starts at once and has no input.
   */
  readonly Input?: 'required' | 'optional';
  /** With `Input`. */
  readonly Tty?: boolean;
  /** Without `second-writer:NAME`, a server's own command on its data is refused with 409. */
  readonly Accept?: readonly string[];
}

interface RolloutQuery {
  /** Judges the tasks anew from this time on, instead of returning the stored verdict. */
  readonly since?: string;
  /** Judges only the start of the tasks that use this volume. */
  readonly volume?: string;
}

/** `Services` has the ids of the services that are updated. */
interface RotatedView {
  readonly ID: string;
  readonly Services: readonly string[];
  readonly Warnings?: readonly string[];
}

export type LifecycleVerb = 'stop' | 'start' | 'restart';

export interface LifecycleView {
  /** What happens to the service, or goes on from an earlier request. A restart starts a stopped service. */
  readonly Action: LifecycleVerb | 'none';
  /** Why the action is `none`, or what it costs. */
  readonly Notes: readonly string[];
  /** The version of the service, for the request that follows a dry run. */
  readonly PlannedOn?: string;
}

interface LifecycleOperation {
  query: {
    /** Only checks the request. */
    'dry-run'?: boolean;
    /** Accepts a risk to data, such as the end of a database's first start. */
    force?: boolean;
    /** `PlannedOn` of the dry run. The request is refused with 409 if the service has changed since. */
    'planned-on'?: string;
  };
  reply: LifecycleView;
}

interface CreationOperation {
  query: { project: string };
  body: { Name: string; Data: string; Labels?: Readonly<Record<string, string>> };
  reply: CreatedJson;
}

export const SERVICE_ROUTES = {
  /** Returns why the tasks of a service are where they are, or wait. */
  'GET /shoal/services/{id}/explain': operation<{ reply: ServiceExplanation }>('view'),
  /** Returns the next time and the last runs of a scheduled job. */
  'GET /shoal/services/{id}/schedule': operation<{ reply: ScheduleView }>('view'),
  /** Returns what the running tasks of a service use, and the state of its autoscaling. */
  'GET /shoal/services/{id}/load': operation<{ reply: ServiceLoadView }>('view'),
  /** Returns the kept specs of a service. */
  'GET /shoal/services/{id}/revisions': operation<{ reply: readonly RevisionView[] }>('view'),
  /** Returns whether the current spec of a service runs. */
  'GET /shoal/services/{id}/rollout': operation<{ query: RolloutQuery; reply: RolloutView }>('view'),
  /** Updates a service to a kept spec. */
  'POST /shoal/services/{id}/rollback': operation<{
    query: { revision: number | string };
    reply: RestoredView;
  }>('deploy'),
  /** Continues an update that waits for its canaries. */
  'POST /shoal/services/{id}/promote': operation('deploy'),
  /** Spreads the running tasks of a service again. */
  'POST /shoal/services/{id}/rebalance': operation('deploy'),
  /** Stops the tasks of a service, or the schedule of a cron job. The spec stays. */
  'POST /shoal/services/{id}/stop': operation<LifecycleOperation>('deploy'),
  /** Starts a stopped service, and replicas that have crashed. */
  'POST /shoal/services/{id}/start': operation<LifecycleOperation>('deploy'),
  /** Replaces the tasks of a service by a rolling update, with the same image. */
  'POST /shoal/services/{id}/restart': operation<LifecycleOperation>('deploy'),
  /** Creates a job that runs once like a task of the service. */
  'POST /shoal/services/{id}/run': operation<{
    body: RunJson;
    reply: CreatedJson & { AwaitsAttach?: boolean };
  }>('deploy'),
  /** Lists the secrets with their projects and what uses them, without their data. */
  'GET /shoal/secrets': operation<{ reply: readonly UseView[] }>('view'),
  /** Lists the configs with their projects and what uses them, without their data. */
  'GET /shoal/configs': operation<{ reply: readonly UseView[] }>('view'),
  /** Creates a secret in a project. The body is that of POST /secrets/create. */
  'POST /shoal/secrets': operation<CreationOperation>('deploy'),
  /** Creates a config in a project. The body is that of POST /configs/create. */
  'POST /shoal/configs': operation<CreationOperation>('deploy'),
  /** Replaces the `Data` of a secret, and updates the services that use it. */
  'POST /secrets/{id}/rotate': operation<{ body: { Data: string }; reply: RotatedView }>('deploy'),
  /** Replaces the `Data` of a config, and updates the services that use it. */
  'POST /configs/{id}/rotate': operation<{ body: { Data: string }; reply: RotatedView }>('deploy'),
  /** Makes all nodes replace their WireGuard keys. The network must be encrypted, and all tunnels must work. `GET /shoal/wireguard` shows the progress. */
  'POST /networks/{id}/rotate-keys': operation<{ reply: { Id: string } }>('administer'),
};
