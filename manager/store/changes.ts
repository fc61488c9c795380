import type { DeploymentId, DeploymentStatus } from '#proto/types/deployment.ts';
import type { AttachmentId, NetworkId, NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import type {
  Endpoint,
  JobSchedule,
  ManagerStatus,
  NetworkAttachment,
  NodeDescription,
  NodeStatus,
  SeenRole,
  Service,
  Stored,
  Task,
  TaskStatus,
  UpdateStatus,
} from '#proto/types/objects.ts';
import type { IpamConfig, NodeSpec } from '#proto/types/specs.ts';
import type { DesiredState, NodeRole } from '#proto/types/states.ts';
import type { Verdict } from '#proto/types/verdict.ts';
import { type RowOf, TABLES, type TableName } from './schema.ts';

export type { TableName };

/** The tables with a generic put of whole rows. Services have their own put; other changes write tasks and revisions. */
export type PutTable = Exclude<TableName, (typeof NOT_PUT)[number]>;
const NOT_PUT = ['service', 'revision', 'task'] as const;

/** Creates or replaces a row, such as `{ kind: 'putSecret', secret }`. The store sets its version and times. */
export type Put = {
  [Table in PutTable]: { readonly kind: `put${Capitalize<Table>}` } & {
    readonly [Key in Table]: Omit<RowOf<Table>, keyof Stored>;
  };
}[PutTable];

const PUT_TABLES = new Map(
  TABLES.filter((table) => !NOT_PUT.some((other) => other === table)).map((table) => [
    `put${table.charAt(0).toUpperCase()}${table.slice(1)}`,
    table as PutTable,
  ]),
);

/** Returns an object with one value for each kind of `Put`. */
export function perPut<Value>(make: (table: PutTable) => Value): Record<Put['kind'], Value> {
  const entries = [...PUT_TABLES].map(([kind, table]) => [kind, make(table)]);
  return Object.fromEntries(entries) as Record<Put['kind'], Value>;
}

/** Returns the table and the id of the row that a change replaces; undefined for changes that set single fields. */
export function replacedRow(change: Change): { table: PutTable | 'service'; id: string } | undefined {
  const table = change.kind === 'putService' ? 'service' : PUT_TABLES.get(change.kind);
  return table && { table, id: (Reflect.get(change, table) as { readonly id: string }).id };
}

/**
 * All changes that a transaction can make. Frequent changes are small: `createTask` names a service and a slot, and the
 * task runs the service's revision at that moment.
 *
 * Applying a change is deterministic. A change to a missing object is skipped, so that a plan made from an older view
 * still applies; use expectations to guard against concurrent writes. A put always gives its row a new version; any
 * other change that has no effect keeps the row's version.
 *
 * Two conditions refuse the whole transaction, like a failed expectation:
 * - CONFLICT: the name of a service, network, secret or config belongs to another object that is not pendingDelete.
 * - OUT_OF_SEQUENCE: a second change of a service's spec at the same version. The version identifies the revision.
 */
export type Change =
  | Put
  /**
   * Creates a service or changes its spec. An existing row keeps its endpoint, update status, task count, isConfined and, if not given,
   * pendingDelete. A different spec adds a revision, and the stored spec becomes previousSpec. A revision is removed unless
   * a task runs it, it is the service's current or previous revision, or it is kept for rollbacks (see `keepRevisions`).
   */
  | {
      readonly kind: 'putService';
      readonly service: Pick<Service, 'id' | 'spec'> & Partial<Pick<Service, 'pendingDelete' | 'isConfined'>>;
    }
  /** Stores the address of an attachment, in CIDR notation. */
  | { readonly kind: 'allocateAttachment'; readonly attachmentId: AttachmentId; readonly address: string }
  /**
   * Creates a task in state New that runs the service's current revision. Its id is deriveTaskId(service, epoch,
   * tasksMade). Incrementing tasksMade neither changes the service's version nor emits an event.
   */
  | {
      readonly kind: 'createTask';
      readonly serviceId: ServiceId;
      readonly slot: number;
      readonly nodeId?: NodeId;
      readonly desired: DesiredState;
      readonly startAfterMs?: number;
      readonly attempt?: number;
      /** An older revision that the task runs instead, if it is still stored. */
      readonly specVersion?: number;
    }
  /** Moves a task from New to Pending and stores its addresses. */
  | {
      readonly kind: 'allocateTask';
      readonly taskId: TaskId;
      readonly networks: readonly NetworkAttachment[];
    }
  /** Moves a task from Pending to Assigned, if the node still exists. */
  | {
      readonly kind: 'assignTask';
      readonly taskId: TaskId;
      readonly nodeId: NodeId;
      readonly joinedTaskId?: TaskId;
    }
  /** The desired state never decreases. A task that reaches Shutdown gets a leavingVersion. */
  | { readonly kind: 'setDesired'; readonly taskId: TaskId; readonly desired: DesiredState }
  /**
   * The observed state never decreases; a status with the same state updates message, container and addresses. The task
   * keeps its startedAtMs if the new status has none.
   */
  | { readonly kind: 'setTaskStatus'; readonly taskId: TaskId; readonly status: TaskStatus }
  | { readonly kind: 'releaseTask'; readonly taskId: TaskId }
  | { readonly kind: 'allocateService'; readonly serviceId: ServiceId; readonly endpoint: Endpoint }
  | { readonly kind: 'setUpdateStatus'; readonly serviceId: ServiceId; readonly update: UpdateStatus }
  /** Stores the verdict on a revision, whose version stays. */
  | {
      readonly kind: 'setVerdict';
      readonly serviceId: ServiceId;
      readonly specVersion: number;
      readonly verdict: Verdict;
    }
  /**
   * Swaps spec and previousSpec, which creates a revision. Also sets the update status if `update` is given, because its
   * targetVersion must be the new specVersion. With `specVersion`, restores the spec of that kept revision instead of
   * previousSpec, but keeps the current mode. Skipped if the service has no previousSpec.
   */
  | {
      readonly kind: 'rollBackService';
      readonly serviceId: ServiceId;
      readonly update?: UpdateStatus;
      readonly specVersion?: number;
    }
  /** Adds to the spec that the same transaction has written before. Skipped if the service has got no new spec. */
  | {
      readonly kind: 'annotateSpec';
      readonly serviceId: ServiceId;
      /** The stack's deployment that the revision belongs to, instead of the one that the store derives. */
      readonly deployment?: number;
      /** The author of the revision, instead of the transaction's. */
      readonly author?: string;
      /** See `Revision.isRestart`. */
      readonly isRestart?: boolean;
      /** The spec of a job starts no run. */
      readonly withoutRun?: boolean;
      /** The status of the update to the new spec. The store sets its targetVersion. */
      readonly update?: UpdateStatus;
    }
  /**
   * Sets the replica count of an autoscaled service. Unlike a user's update, this keeps the specVersion. It also sets the
   * count in previousSpec, so that a rollback stops no tasks that the load needs.
   */
  | {
      readonly kind: 'scaleService';
      readonly serviceId: ServiceId;
      readonly replicas: number;
      readonly reason: string;
    }
  | { readonly kind: 'setRebalancing'; readonly serviceId: ServiceId; readonly on: boolean }
  | { readonly kind: 'setSeenAs'; readonly serviceId: ServiceId; readonly role?: SeenRole }
  | { readonly kind: 'setAsleep'; readonly serviceId: ServiceId; readonly on: boolean }
  | { readonly kind: 'setStopped'; readonly serviceId: ServiceId; readonly on: boolean }
  /**
   * Sets the runs of a scheduled job; without `schedule` they are removed. If the specVersion of the last run is 0, the
   * run starts: it gets the version of this change and a revision with the current spec, which new tasks run.
   */
  | { readonly kind: 'setJobSchedule'; readonly serviceId: ServiceId; readonly schedule?: JobSchedule }
  | {
      readonly kind: 'allocateNetwork';
      readonly networkId: NetworkId;
      /** If absent, the network keeps its VXLAN id. */
      readonly vni?: number;
      readonly ipam: readonly IpamConfig[];
    }
  | { readonly kind: 'allocateNode'; readonly nodeId: NodeId; readonly meshIndex: number }
  | {
      readonly kind: 'setNodeStatus';
      readonly nodeId: NodeId;
      readonly status: NodeStatus;
      /** If absent, the node keeps its description. */
      readonly description?: NodeDescription;
    }
  /** Without `manager` the node's manager status is removed. */
  | { readonly kind: 'setManagerStatus'; readonly nodeId: NodeId; readonly manager?: ManagerStatus }
  | {
      readonly kind: 'setNodeRole';
      readonly nodeId: NodeId;
      readonly role: NodeRole;
      readonly certificateExpiresAtMs: number;
      readonly certificateKey?: string;
    }
  | {
      readonly kind: 'setDeploymentStatus';
      readonly deploymentId: DeploymentId;
      readonly status: DeploymentStatus;
    }
  /** Enables the revision history: replaced specs of services are kept, within limits. All managers must support this. */
  | { readonly kind: 'keepRevisions' }
  /** After a step of the leader's clock, adds `byMs` to the start times of delays and deadlines that are after `afterMs`. */
  | {
      readonly kind: 'shiftTimes';
      readonly byMs: number;
      readonly afterMs: number;
      /** Also shifts the phases of reboots. Absent only in old log entries, whose replay must give the same state as before. */
      readonly withReboots?: boolean;
    }
  /** Sets the user's settings of a node and its specVersion; status, role and description stay. */
  | { readonly kind: 'setNodeSpec'; readonly nodeId: NodeId; readonly spec: NodeSpec }
  /**
   * A service that still has tasks becomes pendingDelete instead; the reaper deletes the service again after its last
   * task.
   */
  | {
      readonly kind: 'delete';
      readonly table: Exclude<TableName, 'cluster' | 'revision'>;
      readonly id: string;
    };

export type ChangeOf<Kind extends Change['kind']> = Extract<Change, { readonly kind: Kind }>;

/**
 * A condition that must hold when the transaction is applied. Version 0: the object does not exist. Otherwise the
 * object exists at this version. For a service any version since its last spec change is accepted (specVersion <=
 * version <= current version), so that a new update status does not fail a user's update. The id of a revision is its
 * revisionKey().
 */
export interface Expectation {
  readonly table: TableName;
  readonly id: string;
  readonly version: number;
}

/** A transaction is applied completely, or not at all if an expectation fails. */
export interface Transaction {
  readonly atMs: number;
  /** See `Update`. The revisions and deployments that the transaction creates keep it. */
  readonly author?: string;
  readonly expects: readonly Expectation[];
  readonly changes: readonly Change[];
}

/** A transaction as a caller gives it to the store, which adds the time. */
export interface Update {
  /** The name of the caller whose request makes the changes; absent for what the managers do by themselves. */
  readonly author?: string;
  readonly expects?: readonly Expectation[];
  readonly changes: readonly Change[];
}

/** Returns the change that records in a task's status why the task cannot proceed. State and message stay as they are. */
export function blockedTaskChange(
  { id, status }: Pick<Task, 'id' | 'status'>,
  error: string,
  nowMs: number,
): Change {
  const { state, message } = status;
  return { kind: 'setTaskStatus', taskId: id, status: { state, atMs: nowMs, message, error } };
}
