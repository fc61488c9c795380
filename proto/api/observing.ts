import type { AuditRecord } from '../types/access/audit.ts';
import type { DeploymentStage } from '../types/deployment.ts';
import type { FoundLine } from '../types/log-search.ts';
import type { ProblemKind, ProblemLevel, ProblemSubject } from '../types/problem.ts';
import type { ExportSignal } from '../types/settings/export.ts';
import type { DrainState } from './fleet.ts';
import type { ClusterDisks } from './node.ts';
import { operation } from './operation.ts';
import type { DriftView } from './releases.ts';

/** The response of GET /shoal/audit. */
export interface AuditView {
  /** The oldest first. */
  readonly Records: readonly (AuditRecord & { readonly Node: string })[];
  /** Whether older records match, too. */
  readonly More: boolean;
  /** The managers that have not responded. Their records are missing, except for those in `Copies`. */
  readonly Unanswered: readonly { readonly Node: string; readonly Reason: string }[];
  /** Former managers, and those that have not responded, whose records are from a copy. It lacks any after `Until`. */
  readonly Copies?: readonly { readonly Node: string; readonly Until: string }[];
  /** This node runs no manager, so it has only its own records. */
  readonly Local: boolean;
}

/** The response of GET /shoal/export. */
export interface ExportView {
  readonly Url: string;
  readonly Signals: readonly ExportSignal[];
  readonly HeaderNames: readonly string[];
  readonly HasAuthority: boolean;
  /** The nodes that are known not to export. */
  readonly Failures: readonly NodeFailureView[];
}

interface NodeFailureView {
  readonly Node: string;
  readonly Reason: string;
}

/** The state of a service in one word. `failing` and `degraded`: it has a problem of the level error or warning. */
export type ServiceHealth =
  | 'failing'
  | 'degraded'
  | 'starting'
  | 'updating'
  | 'running'
  | 'completed'
  | 'scheduled'
  | 'asleep'
  | 'stopped';

/** Why it is right that no task of a service runs, although its spec asks for some. */
export type Idleness = Extract<ServiceHealth, 'completed' | 'scheduled' | 'stopped'>;

/** The response of GET /shoal/status. */
export interface StatusView {
  /** The highest level of the problems. */
  readonly Level: ProblemLevel | 'ok';
  readonly Problems: readonly ProblemView[];
  /** The deployments that have not ended. */
  readonly Deployments: readonly DeploymentSummaryView[];
  readonly Nodes: readonly NodeStatusView[];
  readonly Services: readonly ServiceStatusView[];
  /** The volumes and bind mounts of services that have no backup. That is no problem. Absent if there is none. */
  readonly WithoutBackup?: readonly string[];
  /** The services that were changed by hand since their deployments. That is no problem. Absent if there is none. */
  readonly Drift?: readonly DriftView[];
}

/** `Problem` describes the fields. */
export interface ProblemView {
  readonly Key: string;
  readonly Kind: ProblemKind;
  readonly Level: ProblemLevel;
  readonly Type: ProblemSubject['type'];
  readonly Name: string;
  readonly Project?: string;
  readonly Stack?: string;
  readonly Summary: string;
  readonly Cause: string;
  readonly Next: string;
  readonly Since?: string;
  /** The number of the stack's deployment soon after which it began, if a rollback would undo that. */
  readonly Deployment?: number;
  /** The problems that this one causes. They have no effects of their own. */
  readonly Effects: readonly ProblemView[];
}

export interface DeploymentSummaryView {
  readonly Stack: string;
  readonly Number: number;
  readonly Stage: DeploymentStage;
  readonly Since: string;
}

export interface NodeStatusView {
  readonly ID: string;
  readonly Name: string;
  readonly Role: 'leader' | 'manager' | 'worker';
  readonly State: string;
  readonly Availability: string;
  /** Present if the availability is `drain`. */
  readonly Drain?: DrainState;
  /** `needed`: its system asks for a reboot. `running`: "shoal node reboot" has taken it out. */
  readonly Reboot?: 'needed' | 'running';
}

export interface ServiceStatusView {
  readonly ID: string;
  readonly Name: string;
  readonly Stack?: string;
  readonly Project: string;
  readonly Health: ServiceHealth;
  readonly RunningTasks: number;
  readonly DesiredTasks: number;
}

/** The load of a service or a node in some time. An absent value is unknown. */
export interface LoadView {
  /** The time that was measured. */
  readonly Seconds?: number;
  readonly Tasks?: number;
  /** 100 is one core. */
  readonly CPUPercent?: number;
  /** The highest measurement, of 10 seconds. */
  readonly CPUPercentMax?: number;
  readonly MemoryBytes?: number;
  readonly MemoryBytesMax?: number;
  readonly ReceivedBytesPerSecond?: number;
  readonly SentBytesPerSecond?: number;
  readonly Restarts?: number;
  readonly Requests?: number;
  readonly RequestsPerSecond?: number;
  readonly Errors?: number;
  readonly LatencyMs?: number;
  readonly LatencyP95Ms?: number;
  /** These four are those of nodes. */
  readonly Cores?: number;
  readonly MemoryTotalBytes?: number;
  readonly DiskBytes?: number;
  readonly DiskTotalBytes?: number;
}

/** The response of GET /shoal/load. Both lists begin with the highest CPU use. */
export interface ClusterLoadView {
  /** Absent until a new leader has heard the nodes. */
  readonly At?: string;
  readonly Services: readonly (NamedLoad & {
    readonly Project: string;
    readonly DesiredTasks: number;
    readonly Idle?: Idleness;
  })[];
  readonly Nodes: readonly (NamedLoad & { readonly State: string })[];
}

interface NamedLoad extends LoadView {
  readonly ID: string;
  readonly Name: string;
}

/** The response of GET /shoal/history/…. */
export interface ChartView {
  readonly ID: string;
  readonly Name: string;
  readonly Removed: boolean;
  /** The range that the points cover. */
  readonly Since: string;
  readonly Until: string;
  readonly StepSeconds: number;
  /** Present if less than the requested range is kept. */
  readonly Warning?: string;
  /** The load in the whole range. */
  readonly Summary: LoadView;
  /** One for each step. In a gap it has only the time. */
  readonly Points: readonly (LoadView & { readonly At: string })[];
}

/** An item of the replies of GET /shoal/logs and /shoal/access-log. */
export type LogEntry<Line> = Line | { readonly warning: string } | { readonly error: string };

/** `caught-up` follows the lines from before the request. `node-returned`: a node that a warning has named responds again. */
export interface LogMark {
  readonly mark: 'caught-up' | 'node-returned';
}

/** As for the logs of a container. */
export interface LogRange {
  readonly follow?: boolean;
  readonly since?: string;
  readonly until?: string;
  readonly tail?: number | 'all';
}

export interface LogQuery extends LogRange {
  /** Each selects a service, stack or task. */
  readonly name?: readonly string[];
  readonly text?: string;
  readonly regex?: string;
  readonly 'ignore-case'?: boolean;
  /** `KEY=VALUE` in a line of JSON. */
  readonly field?: readonly string[];
  /** Also this many lines of the same task before and after each selected one. */
  readonly before?: number;
  readonly after?: number;
  /** Adds the items of `LogMark`. */
  readonly marks?: boolean;
}

/** Times, or durations before now. */
interface ChartQuery {
  readonly since?: string;
  readonly until?: string;
  readonly points?: number;
}

export type AuditQueryJson = {
  readonly [Key in
    | 'user'
    | 'project'
    | 'object'
    | 'action'
    | 'result'
    | 'since'
    | 'until'
    | 'limit']?: string;
};

export interface ExportJson {
  readonly Url: string;
  readonly Headers?: Readonly<Record<string, string>>;
  /** Certificates in PEM to trust for the collector. */
  readonly Authority?: string;
  readonly Signals?: readonly string[];
}

export const OBSERVING_ROUTES = {
  /** Returns what is wrong now, and the state of deployments, nodes and services; without a leader, the last known. */
  'GET /shoal/status': operation<{ reply: StatusView }>('view'),
  /** Returns the output of tasks, also of removed ones, in order of time. */
  'GET /shoal/logs': operation<{ query: LogQuery; lines: LogEntry<FoundLine | LogMark> }>('logs'),
  /** Returns the load of all services and nodes in the last 10 seconds. */
  'GET /shoal/load': operation<{ reply: ClusterLoadView }>('view'),
  /** Returns the past load of a service, also of a removed one. */
  'GET /shoal/history/services/{id}': operation<{ query: ChartQuery; reply: ChartView }>('view'),
  /** Returns the past load of a node’s machine. */
  'GET /shoal/history/nodes/{id}': operation<{ query: ChartQuery; reply: ChartView }>('view'),
  /** Returns what fills the disk of each node, or of `node`, and names the nodes that did not respond. */
  'GET /shoal/disks': operation<{ query: { node?: string }; reply: ClusterDisks }>('administer'),
  /** Returns the newest audit records of all managers. */
  'GET /shoal/audit': operation<{ query: AuditQueryJson; reply: AuditView }>('audit'),
  /** Returns the settings of the export by OTLP without secrets, and the nodes on which it fails. */
  'GET /shoal/export': operation<{ reply: ExportView }>('administer'),
  /** Turns the export on, or replaces its settings. */
  'POST /shoal/export': operation<{ body: ExportJson }>('administer'),
  /** Turns the export off. */
  'DELETE /shoal/export': operation('administer'),
};
