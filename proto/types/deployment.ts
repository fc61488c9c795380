import type { Id, NetworkId, SecretOrConfigId, ServiceId } from './ids.ts';
import type { ErrorCounts } from './ingress/measured-requests.ts';
import type { Stored } from './objects.ts';
import type { Preview } from './previews.ts';
import type { NetworkSpec, ServiceSpec } from './specs.ts';
import type { FailedTask } from './verdict.ts';

export type DeploymentId = Id<'deployment'>;

/** The stages of a deployment in their order. `going-back` follows the stage that has failed or was aborted. */
export type DeploymentStage =
  'waiting' | 'fetching' | 'backing-up' | 'updating' | 'observing' | 'removing' | 'going-back';

/**
 * How a deployment has ended. `rolled-back` and `aborted`: the stack is as it was before, apart from new services that stay
 * for their data. `failed`: it could not go back. `replaced`: a later deployment has taken over what it had changed.
 */
export type DeploymentResult = 'succeeded' | 'rolled-back' | 'aborted' | 'failed' | 'replaced';

/** Where a deployment stands with one service. */
export type ServicePhase =
  | 'unchanged'
  | 'waiting'
  | 'fetching'
  | 'updating'
  | 'running-job'
  | 'done'
  | 'failed'
  | 'going-back'
  | 'went-back'
  | 'replaced'
  | 'removed';

/** The time of observation of a deployment that names none. */
export const OBSERVE_DEFAULT_MS = 5_000;

/** One change of a whole stack, which the leader carries out. Only `status` changes after it was stored. */
export interface Deployment extends Stored {
  readonly id: DeploymentId;
  readonly stack: string;
  /** Counts the deployments of the stack from 1, also those of `docker stack deploy`. */
  readonly number: number;
  readonly spec: DeploymentSpec;
  readonly status: DeploymentStatus;
  /** The caller who has stored it. */
  readonly author?: string;
}

export interface DeploymentSpec {
  /** All services that the stack is to have, with pinned images and with the ids of networks, secrets and configs. */
  readonly services: readonly ServiceSpec[];
  /** The objects that the stack is to have, also those that no service uses. They exist when the deployment is stored. */
  readonly networks: readonly NetworkId[];
  readonly secrets: readonly SecretOrConfigId[];
  readonly configs: readonly SecretOrConfigId[];
  /** The specs of `networks`, in their order, from which a rollback creates removed networks again. */
  readonly networkSpecs?: readonly NetworkSpec[];
  /** Whether services that `services` lacks stay. */
  readonly keepsOthers: boolean;
  /** The names of services that stay in any case: the files have them in a profile that is not active. */
  readonly inactive?: readonly string[];
  /** Only in deployments that releases before 0.7.0 have stored. No decision reads it. */
  readonly mayEnd?: readonly string[];
  /** The labels in `services` that were set by hand, and do not come from the files. */
  readonly keptLabels?: readonly KeptLabel[];
  /** Whether it takes the place of the stack's unfinished deployments, instead of waiting for them. */
  readonly replaces: boolean;
  /** How long all changed services must run without a failure. */
  readonly observeMs: number;
  /** Whether it succeeds however many requests its new tasks fail. */
  readonly ignoresRequests?: boolean;
  /** Whether it backs the stack's volumes up before it changes a service. */
  readonly backsUp?: boolean;
  /** The number of the deployment that it restores. All its services then change at once, and no job runs. */
  readonly restores?: number;
  readonly message?: string;
  readonly gitCommit?: string;
  /** The `[CONTEXT/]STACK` whose images it has promoted, as its author has named that. */
  readonly imagesFrom?: string;
  /** When its command started, before any build, by the leader's clock. */
  readonly startedAtMs?: number;
  /** Its author is not an administrator, so the services that it writes become confined. */
  readonly isConfined?: boolean;
}

export interface KeptLabel {
  readonly service: string;
  readonly label: string;
  /** Absent if the files lack the label. */
  readonly inFiles?: string;
}

export interface DeploymentStatus {
  /** The last stage, if the deployment has ended. */
  readonly stage: DeploymentStage;
  readonly stageSinceMs: number;
  readonly result?: DeploymentResult;
  readonly endedAtMs?: number;
  /** The services that it has changed so far, in that order. */
  readonly changed: readonly ChangedService[];
  readonly abortRequested?: boolean;
  /** The newest backups up to this time are its own, or those of the deployment that it has replaced. */
  readonly backedUpAtMs?: number;
  readonly failure?: DeploymentFailure;
  /** The wanted services that existed when the deployment began, so that it does not create one that a user removes. */
  readonly existing?: readonly string[];
  /**
   * The open ports that pass to another service, or that a changed sidecar may serve, by `publishedNameOf`. Dropped when the
   * deployment has ended.
   */
  readonly movedPorts?: readonly string[];
  /** Only in state that 0.6.0 has stored: nodes have yet to write the project's files. A migration moves it to the volumes. */
  readonly writesFiles?: boolean;
  /** The versions that the stack's directories have since its last step, in the order of `Volume.files`. */
  readonly files?: readonly DirectoryVersion[];
  /** The versions to go back to. Dropped when the deployment has ended. */
  readonly filesBefore?: readonly DirectoryVersion[];
  /** The accepted dangers `unfinished-start`. A rollback to the deployment does not repeat them. */
  readonly keptStarts?: readonly string[];
  /** The services whose new version had too few requests for a comparison with the old one. */
  readonly unjudged?: readonly string[];
  /** Why the stack is not as it was before. With it, the result is `failed`. */
  readonly goingBackError?: string;
}

/** The image with a project's files for one path of a volume. */
export interface DirectoryVersion {
  readonly volume: string;
  readonly subpath: string;
  readonly image: string;
}

export interface ChangedService {
  readonly name: string;
  readonly serviceId: ServiceId;
  /** `run`: a job was started. `restart`: the spec stays, but the service was down or its job was still running. */
  readonly action: 'create' | 'update' | 'run' | 'restart' | 'remove';
  /** Tasks that fail from this time on count against the deployment. */
  readonly atMs: number;
  /** The spec to go back to; absent if the service is new. Dropped when the deployment has ended. */
  readonly before?: ServiceSpec;
  /** The service has yet to be written: a replaced deployment has changed it, it has only given up a port, or its run is lost. */
  readonly isPending?: boolean;
  /** The service does not go back, because a user has changed or removed it, or its old spec is no longer possible. */
  readonly isLeft?: boolean;
  /** The new version was running when the rollback began. If the old one no longer runs, the service returns to it. */
  readonly hasRun?: boolean;
  /** The service keeps its new spec on purpose, for the sake of data. Implies `isLeft`, which release 0.5.0 obeys. */
  readonly isKept?: boolean;
  /** The service gets its old spec when its tasks have finished their work on data, or after its peers or the readers of its directories. */
  readonly isDeferred?: boolean;
  /** A task was stopped that may not have finished its work on data. */
  readonly isCutShort?: boolean;
  /** The service was a step, which a rollback must not run if it creates the service again. */
  readonly wasStep?: boolean;
  /** The requests of the old tasks, if those of the new ones are compared with them. Dropped when the deployment has ended. */
  readonly requestsBefore?: ErrorCounts;
}

export interface DeploymentFailure {
  readonly stage: DeploymentStage;
  /** A sentence that names the cause, with a task's exit code or the output of its health check. */
  readonly message: string;
  readonly service?: string;
  readonly task?: FailedTask;
  /** The task's last log lines, without the values of its secrets. Absent until they were read. */
  readonly logLines?: readonly string[];
}

/** Returns the status with which a deployment is stored. */
export function firstStatus(nowMs: number): DeploymentStatus {
  return { stage: 'waiting', stageSinceMs: Math.floor(nowMs), changed: [] };
}

/** What the store has of a stack apart from its objects. Only a stack that expires, or whose volumes are being removed, has a row. */
export interface Stack extends Stored {
  /** The stack's name. */
  readonly id: string;
  readonly expiry?: StackExpiry;
  readonly preview?: Preview;
  /** The stack's other objects are gone. No deployment is accepted until these volumes are, too. */
  readonly removal?: { readonly volumes: readonly string[] };
  /** The expiry or removal waits for an operator, because restored or recovered managers may have forgotten its cancellation. */
  readonly isSuspended?: boolean;
}

export interface StackExpiry {
  /** Each deployment sets `atMs` this far ahead. */
  readonly lifetimeMs: number;
  readonly atMs: number;
  /** It has lost all services. New ones are another stack, which expires only if its deployment asks for that. */
  readonly isVacant?: boolean;
}
