import type { DeploymentResult, DeploymentStage, ServicePhase } from '../types/deployment.ts';
import type { Role } from '../types/objects.ts';
import type { LabelMap, RegistryAuth } from '../types/specs.ts';
import type { RoutePlan } from './ingress.ts';
import { operation } from './operation.ts';
import type { PlanView } from './plans.ts';

/* The requests and replies of the routes below /shoal/stacks. */

/** A JSON object of the Engine API that has a name, such as a service spec. */
export interface NamedJson {
  readonly Name: string;
  readonly Labels?: LabelMap;
  readonly [field: string]: unknown;
}

/**
 * Everything that a stack is to have, with full names such as `shop_db`. Services refer to networks, secrets and configs by
 * name; those that are not listed here must exist.
 */
export interface StackJson {
  /** As for POST /services/create. */
  readonly Services: readonly NamedJson[];
  /** As for POST /networks/create. */
  readonly Networks?: readonly NamedJson[];
  /** As for POST /secrets/create and /configs/create. Other data than the stored one makes a new version. */
  readonly Secrets?: readonly NamedJson[];
  readonly Configs?: readonly NamedJson[];
  /** Names of volumes that the stack uses but does not own. They must exist. */
  readonly ExternalVolumes?: readonly string[];
  /** Services of profiles that are not active. Those that the stack has stay as they are, with what they use. */
  readonly Inactive?: readonly string[];
  /** Services without a restart policy that are restarted only if they are servers: they have a port or a route, or listen. */
  readonly MayEnd?: readonly string[];
  /** Services whose order start-first also holds for anonymous volumes, to which two tasks then write. */
  readonly StartsFirst?: readonly string[];
  /** Services without an order that could start first but for their CPU or memory reservations. From their next change on, they do so if there is room. */
  readonly StartsFirstIfRoom?: readonly string[];
  /** Services whose order start-first is only a default, which holds if they are servers. */
  readonly Background?: readonly string[];
  /** The tags of other services are resolved in each deployment. */
  readonly PullPolicies?: readonly PullPolicyJson[];
  /** The project's directory on the client. The deployment is refused while a container outside services writes to a part that it copies. */
  readonly Directory?: string;
  /** A preview's secrets that may have a value of production, by their short names or environment variables. */
  readonly SharedSecrets?: readonly string[];
  /** The full names of a preview's secrets with another source than in production. Needed if the caller may not read production's. */
  readonly OwnSecrets?: readonly string[];
  /** The deployment is refused if the running stack has a value at one of these places. */
  readonly UnsetVariables?: readonly UnsetVariableJson[];
}

/** When the registry is asked for the tag of a service's image. */
export interface PullPolicyJson {
  /** The full name. */
  readonly Service: string;
  readonly Policy: 'always' | 'missing' | 'never' | 'refresh';
  /** For `refresh`: how long a response of the registry counts. */
  readonly Seconds?: number;
  /** The client can build the image, so the result of an earlier build does not count as found. */
  readonly OrBuild?: boolean;
}

export interface UnsetVariableJson {
  readonly Name: string;
  /** The full name; absent for a key outside the services. */
  readonly Service?: string;
  /** The key in the Compose file, such as `environment.SMTP_HOST`. */
  readonly Key: string;
}

/** The body of POST /shoal/stacks/{name}/plan and POST /shoal/stacks/{name}/deployments. */
export interface DeploymentRequest extends StackJson {
  /** By the full name of the service. */
  readonly RegistryAuth?: Readonly<Record<string, RegistryAuth>>;
  /** Only for plans: services whose images are not built yet, and so are not looked up. */
  readonly Unbuilt?: readonly string[];
  /** Chosen by the client. A request that is repeated with the same id stores no second deployment. */
  readonly RequestID?: string;
  /** The dangers that do not stop the deployment, as `Accept` of the plan's dangers names them. */
  readonly Accept?: readonly string[];
  readonly KeepOthers?: boolean;
  readonly Replace?: boolean;
  /** Nanoseconds; 5 seconds if absent. */
  readonly Observe?: number;
  /** The deployment does not roll back if its new tasks fail more requests than the old ones. */
  readonly IgnoreRequests?: boolean;
  /** Backs the stack's volumes up before anything changes, except in a preview. */
  readonly Backup?: boolean;
  /** Makes no backup, although a service has the label `shoal.deploy.backup`. */
  readonly NoBackup?: boolean;
  readonly Message?: string;
  readonly GitCommit?: string;
  /** The `[CONTEXT/]STACK` whose images it promotes. */
  readonly ImagesFrom?: string;
  /** Nanoseconds after which the stack is removed with its volumes, unless it is deployed again; 0 for never. Default: as before. */
  readonly Expires?: number;
  /** The stack expires, and is refused if it uses anything of another one. */
  readonly Preview?: PreviewJson;
  /** The deployment is refused if it would undo a removal or a deployment that started later. */
  readonly Baseline?: StackBaseline;
  /** That of the plan. The request is refused with 409 if the stack has changed since. */
  readonly PlannedOn?: string;
}

/** The state of a stack when a command started. */
export interface StackBaseline {
  /** The version of the cluster's state. */
  readonly Version: number;
  /** Milliseconds since 1970, by the leader's clock. */
  readonly StartedAt: number;
  readonly Exists: boolean;
}

export interface PreviewJson {
  /** Any text, such as the name of a branch. */
  readonly Name: string;
  /** The name of the stack in production. */
  readonly Of: string;
}

/** The response of POST /shoal/stacks/{name}/plan. With `Problems`, a deployment would be refused. */
export interface StackPlanView extends Omit<PlanView, 'Replies'> {
  readonly Stack?: string;
  readonly Problems: readonly StackProblem[];
  /** The fields that change, by the full name of the service. */
  readonly Fields: Readonly<Record<string, readonly FieldChange[]>>;
  /** The full names of the services whose containers would get other settings. Absent if there is none. */
  readonly NewContainers?: readonly string[];
  /** The role of each service that changes, by its full name. Absent for services under Swarm's rules. */
  readonly Roles?: Readonly<Record<string, Role>>;
  /** The full names of the jobs that would run. */
  readonly Jobs: readonly string[];
  /** The volumes that would be backed up first. Absent if no backup is asked for. */
  readonly Backups?: readonly string[];
  /** All hosts and paths of the stack's services, also unchanged ones. Absent if there is none. */
  readonly Routes?: readonly RoutePlan[];
  /** All ports that the stack's services open to other machines, also unchanged ones. Absent if there is none. */
  readonly Ports?: readonly PortPlan[];
  /** A line for each volume or bind mount that keeps services on one node, or that they do not share. */
  readonly Places?: readonly string[];
  /** The volumes and bind mounts of the changed services that have no backup, and get none. Absent if there is none. */
  readonly WithoutBackup?: readonly string[];
  /** Changes that can lose data or requests, such as a volume that is no longer used. */
  readonly Dangers: readonly StackDanger[];
  /** The services of `PullPolicies` whose images were found. Absent without policies. */
  readonly FoundByPolicy?: readonly string[];
  /** Those of `Warnings` that have another level than `warning`. Absent if there is none. */
  readonly Notices?: readonly Notice[];
  /** The full names of the services that stay stopped. Absent if there is none. */
  readonly Stopped?: readonly string[];
  /** The version of the stack, for the request that carries the plan out. */
  readonly PlannedOn?: string;
  /** Whether the stack already runs as requested. */
  readonly Unchanged: boolean;
  /** The nanoseconds until the stack expires, also if it is unchanged; 0 if it no longer does. Absent if it has no expiry. */
  readonly Expires?: number;
}

/**
 * `broken`: a part of the application will not work. `warning`: the user should act or decide. `note`: a line of the plan, such as
 * where data is kept. `detail`: needs no action, and is shown only on request.
 */
export type NoticeLevel = 'broken' | 'warning' | 'note' | 'detail';

/** The level of one of the texts in `Warnings`. */
interface Notice {
  readonly Level: NoticeLevel;
  readonly Text: string;
}

/** A port, or a range of ports, that other machines reach after a deployment. */
export interface PortPlan {
  /** The full name. */
  readonly Service: string;
  /** `update`: its mode, its target or its allowed clients change. */
  readonly Action: 'create' | 'update' | 'none';
  /** `ingress`: on every node. `host`: on the nodes of the tasks. `network`: all ports of tasks in `Network`. */
  readonly Mode: 'ingress' | 'host' | 'network';
  /** The name of the host's network or a macvlan network. With it, the following fields are absent. */
  readonly Network?: string;
  readonly Protocol?: 'tcp' | 'udp' | 'sctp';
  /** The first of the range. Absent if Shoal chooses a free port. */
  readonly PublishedPort?: number;
  readonly TargetPort?: number;
  /** The number of ports in the range. */
  readonly Count?: number;
  /** The entries of `shoal.network.allow-from` that cover the port. Absent if every client may connect. */
  readonly AllowFrom?: readonly string[];
}

export interface FieldChange {
  /** Such as `TaskTemplate.ContainerSpec.Image`. */
  readonly Field: string;
  readonly Removed: readonly string[];
  readonly Added: readonly string[];
}

/** The response of POST /shoal/stacks/{name}/deployments. */
export interface SubmittedView {
  /** Absent if the stack already runs as requested. */
  readonly Deployment?: number;
  readonly Warnings: readonly string[];
  /** As in the plan. */
  readonly Notices?: readonly Notice[];
}

/** The response of POST /shoal/stacks/{name}/abort. */
export interface AbortedView {
  /** The unfinished deployments that roll back now, the oldest first. */
  readonly Deployments: readonly number[];
}

/** The response of GET /shoal/stacks/{name}/deployments/{number}; `last` is the newest. */
export interface DeploymentStatusView {
  /** Changes with the rest of the reply. With `?after=TAG`, the request waits up to 10 seconds for another one. */
  readonly Tag: string;
  readonly Stack: string;
  readonly Deployment: number;
  readonly Stage: DeploymentStage;
  /** Absent until the deployment has ended. */
  readonly Result?: DeploymentResult;
  /** What the deployment waits for, or how it has ended. */
  readonly Summary: string;
  readonly CreatedAt: string;
  readonly EndedAt?: string;
  readonly Message?: string;
  readonly GitCommit?: string;
  /** The `[CONTEXT/]STACK` whose images it promotes. */
  readonly ImagesFrom?: string;
  readonly Services: readonly ServiceProgressView[];
  readonly Failure?: FailureView;
  /** Full names. */
  readonly JobsRun: readonly string[];
  /** The command that brings back the data from before the deployment, if that has made backups. */
  readonly RestoreCommand?: string;
  readonly WentBack: readonly string[];
  /** Those of `WentBack` that were new, if there are any. */
  readonly RemovedAgain?: readonly string[];
  /** After a failure: the services that keep their new version for the sake of data, if there are any. */
  readonly Kept?: readonly string[];
  /** The full names of the services that are stopped, if there are any. */
  readonly Stopped?: readonly string[];
  /** After a success: the services that had too few requests for a comparison of their 5xx rates, if there are any. */
  readonly Unjudged?: readonly string[];
  /** Why the result is `failed` instead of `rolled-back`. */
  readonly RollbackError?: string;
  /** After the end: data that may be incomplete, and what the nodes have remarked on the tasks of a success. */
  readonly Warnings?: readonly string[];
}

export interface ServiceProgressView {
  readonly Name: string;
  readonly Step: ServicePhase;
  /** Tasks of the wanted spec that are healthy, or for a job have succeeded. */
  readonly Ready: number;
  readonly Desired: number;
  /** What the service waits for. */
  readonly Detail?: string;
}

/** GET /shoal/stacks/{name}/deployments/{number}/log returns the task's last lines as `{ Lines }`. */
export interface FailureView {
  readonly Message: string;
  readonly Service?: string;
  readonly Task?: string;
  readonly Node?: string;
  readonly ExitCode?: number;
}

/** An item of the response of GET /shoal/stacks. */
export interface StackView {
  readonly Name: string;
  readonly Services: number;
  /** Those of the services whose tasks have all ended with success; absent if there are none. */
  readonly CompletedServices?: number;
  readonly RunningTasks: number;
  readonly DesiredTasks: number;
  /** The newest deployment. */
  readonly Deployment?: number;
  readonly Stage?: DeploymentStage;
  readonly Result?: DeploymentResult;
  readonly UpdatedAt: string;
  readonly ExpiresAt?: string;
  readonly Preview?: PreviewJson & { readonly Address?: string };
  /** Its volumes are being deleted. */
  readonly Removing?: boolean;
}

interface RemovedObjectView {
  readonly Kind: 'service' | 'network' | 'secret' | 'config' | 'volume';
  readonly Name: string;
  readonly SizeBytes?: number;
  readonly Reason?: string;
}

/** The response of GET /shoal/stacks/{name}/removal and DELETE /shoal/stacks/{name}. */
export interface StackRemovalView {
  readonly Objects: readonly RemovedObjectView[];
  /** What stays, each with its reason. */
  readonly Kept: readonly RemovedObjectView[];
  /** What was removed, and is not gone yet. An object with a reason will not go soon. */
  readonly Pending: readonly RemovedObjectView[];
  /** Absent if there is none. */
  readonly Dangers?: readonly StackDanger[];
  /** The version of the stack, for the request that removes it. */
  readonly PlannedOn?: string;
  /** The leader has not ended an earlier removal. */
  readonly Removing?: boolean;
  readonly Preview?: PreviewJson;
}

/** The response of `GET /shoal/stacks/{name}/images`. */
export interface StackImagesView {
  /** Empty for an administrator, whose images may have any name. */
  readonly Prefix: string;
}

/** An image that a build reads. */
export interface BaseJson {
  readonly Image: string;
  /** Whether the build asks the registry although the manager has the image. */
  readonly Pull: boolean;
}

/** The body of POST /shoal/stacks/{name}/builds. */
export interface BuildsRequest {
  readonly Bases: readonly BaseJson[];
  /** By the image's name. */
  readonly RegistryAuth: Readonly<Record<string, RegistryAuth>>;
}

/** The response of POST /shoal/stacks/{name}/builds. */
export interface BuildsView {
  /** One for each of `Bases`; empty if only a build can tell what it gets from the image. */
  readonly Digests: readonly string[];
  /** By the full name of the service. */
  readonly Services: Readonly<Record<string, BuiltService>>;
}

/** A reason to refuse a stack, or a warning. Part of the replies of the API. */
export interface StackProblem {
  /** The name in the Compose file, without the stack's. */
  readonly Service?: string;
  /** The key in the Compose file, such as `ports` or `deploy.placement.constraints`. */
  readonly Key?: string;
  readonly Message: string;
}

/** A change that can lose or expose data, or drop requests. */
export interface StackDanger extends StackProblem {
  /** The request is refused unless it accepts this, such as `second-writer:db`. Absent if it does, or if the change only warns. */
  readonly Accept?: string;
}

/**
 * The label in which `shoal deploy` records what a service's images were built from. Only the client reads its value.
 */
export const SOURCES_LABEL = 'internal.shoal.sources';

/** A service that has the label, or that of its bases. */
export interface BuiltService {
  readonly Sources: string;
  /** The value of the label `internal.shoal.bases`. */
  readonly Bases?: string;
  readonly Image: string;
  /** The mounted images by their targets. */
  readonly Mounts: Readonly<Record<string, string>>;
  /** Those of these images that are named with a digest, as built ones are, and that a node has. */
  readonly Stored: readonly string[];
  /** The caller is an administrator, and a member of the project may have chosen images and label. */
  readonly IsOfMember: boolean;
}

/** Part of the response of GET /shoal/stacks/{name}/deployments. */
export interface DeploymentView {
  readonly Deployment: number;
  readonly CreatedAt: string;
  /** The time of its last change, unless `shoal deploy` or a rollback has stored it and it has ended. */
  readonly EndedAt: string;
  /** The callers who have made it: several, if their updates of single services followed each other closely. */
  readonly Authors?: readonly string[];
  readonly Changed: readonly { readonly Service: string; readonly Revision: number }[];
  /** The services that it has removed, if it has succeeded. */
  readonly Removed?: readonly string[];
  /** Present until it has a result. */
  readonly Stage?: DeploymentStage;
  readonly Result?: DeploymentResult;
  readonly Failure?: string;
  readonly Message?: string;
  readonly GitCommit?: string;
  /** The `[CONTEXT/]STACK` whose images it promotes. */
  readonly ImagesFrom?: string;
  /** The deployment that this rollback restores. */
  readonly Restores?: number;
}

/** The response of POST /shoal/stacks/{name}/rollback. Without `Deployment` and `Services`, the stack runs `Restores` already. */
export interface StackRollbackView {
  /** The ids of the services that have got another spec. */
  readonly Services: readonly string[];
  readonly Restores: number;
  /** The deployment that carries out the rollback. */
  readonly Deployment?: number;
  readonly Warnings: readonly string[];
}

/** The response of POST /shoal/stacks/{name}/rollback?dry-run=1. */
export interface RollbackPlanView extends StackPlanView {
  readonly Restores: number;
  /** The images that nodes may have to pull with a login, by the name of the service. Absent if there is none. */
  readonly Pulls?: Readonly<Record<string, string>>;
}

export interface StackRollbackQuery {
  /** By default the last good one. */
  readonly deployment?: number;
  /** Returns only the plan. */
  readonly 'dry-run'?: boolean;
  /** The dangers that do not stop the rollback, separated by commas. */
  readonly accept?: string;
  /** `PlannedOn` of the plan. The rollback is refused with 409 if the stack has changed since. */
  readonly 'planned-on'?: string;
  /** The request has a body. */
  readonly logins?: boolean;
  /** A repeated request with this id starts no second rollback. */
  readonly 'request-id'?: string;
}

export const STACK_ROUTES = {
  /** Lists the stacks with their newest deployments. */
  'GET /shoal/stacks': operation<{ reply: readonly StackView[] }>('view'),
  /** Returns the `Prefix` of the names that the caller may give to the images of a stack. */
  'GET /shoal/stacks/{name}/images': operation<{ reply: StackImagesView }>('build'),
  /** Returns what the services of a stack were built from, and the digests that a build would get for `Bases`; changes nothing. */
  'POST /shoal/stacks/{name}/builds': operation<{ body: BuildsRequest; reply: BuildsView }>('build'),
  /** Returns the `Baseline` for a deployment whose command starts now. */
  'GET /shoal/stacks/{name}/baseline': operation<{ reply: StackBaseline }>('deploy'),
  /** Returns what a deployment would change, and why it would be refused; changes nothing. */
  'POST /shoal/stacks/{name}/plan': operation<{ body: DeploymentRequest; reply: StackPlanView }>('deploy'),
  /** Stores a deployment, which the leader carries out. */
  'POST /shoal/stacks/{name}/deployments': operation<{ body: DeploymentRequest; reply: SubmittedView }>(
    'deploy',
  ),
  /** Returns the deployments of a stack with their results. */
  'GET /shoal/stacks/{name}/deployments': operation<{ reply: readonly DeploymentView[] }>('view'),
  /** Returns the progress of a deployment, or of the `last` one. With `?after=TAG`, waits for a change. */
  'GET /shoal/stacks/{name}/deployments/{number}': operation<{
    query: { after?: string };
    reply: DeploymentStatusView;
  }>('view'),
  /** Returns the last log lines of the task that has failed a deployment. */
  'GET /shoal/stacks/{name}/deployments/{number}/log': operation<{ reply: { Lines: readonly string[] } }>(
    'logs',
  ),
  /** Returns the project that a preview of this name has or would get, and what its address is made of. */
  'GET /shoal/stacks/{name}/preview': operation<{
    reply: { Project: string; Domain?: string; HttpsPort: number };
  }>('deploy'),
  /** Returns what the removal of a stack would take, and what an earlier one still waits for. */
  'GET /shoal/stacks/{name}/removal': operation<{ query: { volumes?: boolean }; reply: StackRemovalView }>(
    'deploy',
  ),
  /** Removes a stack with its history. With `volumes`, the leader then deletes the volumes that it has created. */
  'DELETE /shoal/stacks/{name}': operation<{
    query: { volumes?: boolean; accept?: string; 'planned-on'?: string };
    reply: StackRemovalView;
  }>('deploy'),
  /** Rolls back the unfinished deployments of a stack, or only one. */
  'POST /shoal/stacks/{name}/abort': operation<{ query: { deployment?: number }; reply: AbortedView }>(
    'deploy',
  ),
  /** Restores an earlier deployment. */
  'POST /shoal/stacks/{name}/rollback': operation<{
    query: StackRollbackQuery;
    body?: Pick<DeploymentRequest, 'RegistryAuth'>;
    reply: StackRollbackView | RollbackPlanView;
  }>('deploy'),
};
