import { operation } from './operation.ts';
import type { SizeView } from './volumes.ts';

/** The response of POST /shoal/plan. */
export interface PlanView {
  /** The JSON texts of the responses that the requests would get. */
  readonly Replies: readonly string[];
  /** Networks, secrets and configs. */
  readonly Objects: readonly ObjectPlan[];
  readonly Services: readonly ServicePlan[];
  /** Absent if no followed volume is affected. */
  readonly Volumes?: readonly VolumePlan[];
  /** The full names of the services that are without a running task for a while. Absent if there is none. */
  readonly Interrupted?: readonly string[];
  /** False if the forecast ended before every service had converged. */
  readonly Complete: boolean;
  /** Warnings about the managers, such as the loss of their quorum. */
  readonly Warnings?: readonly string[];
  /** Present if the request has `NodesDown`. */
  readonly Loss?: FailureCostView;
}

/** What the failure of nodes would cost. */
export interface FailureCostView {
  readonly HasQuorum: boolean;
  /** The nodes that would lack memory for the tasks that they get. */
  readonly Overfull: readonly string[];
  /** The volumes in use that would wait for their node. */
  readonly VolumesUnavailable: readonly string[];
  /** Those that would continue from a standby copy or a backup, or empty. */
  readonly VolumesReplaced: readonly string[];
  /** The services whose routes would have no ingress node, no task, or no task of a service that they depend on. */
  readonly RoutesDown: readonly string[];
  /** Those whose routes would lack such a task until a successor runs. */
  readonly RoutesInterrupted: readonly string[];
}

/** What changes for one service, in the response of POST /shoal/plan. */
export interface ServicePlan {
  readonly Name: string;
  /** `none` if only its tasks change. */
  readonly Action: 'create' | 'update' | 'remove' | 'none';
  /** Tasks that change, in order of their slots. */
  readonly Tasks: readonly TaskPlan[];
  /** The number of tasks that stay as they are. */
  readonly Kept: number;
  /** For a job that is updated: when it runs. `now` is after its run in progress, if it has one. */
  readonly Runs?: 'now' | 'when-due';
}

/** A network, secret or config that is created, changed or removed. */
export interface ObjectPlan {
  readonly Kind: 'network' | 'secret' | 'config';
  readonly Name: string;
  readonly Action: 'create' | 'update' | 'remove';
}

/**
 * A change of one task. `replace`: it gets a new spec. `move`: same spec, other node. `start`: a waiting task gets a node.
 */
export interface TaskPlan {
  readonly Name: string;
  readonly Action: 'create' | 'replace' | 'move' | 'start' | 'remove';
  /** Names of the task's node before and after the change; absent if it has no node. */
  readonly From?: string;
  readonly To?: string;
  /** Why no node was found, or a lost task is not replaced. */
  readonly Reason?: string;
  /** The old task keeps running on its draining node, because no other was found. */
  readonly Stays?: true;
}

/** What changes for one followed volume, in the response of POST /shoal/plan. */
export interface VolumePlan extends SizeView {
  readonly Name: string;
  /**
   * - create: starts empty. adopt: a directory that exists is followed from now on. unfollow: tasks no longer follow the data.
   * - move, failover, restore, reset: the operation of that name.
   * - keep: its last service goes, and the data stays. stay: should move, and cannot. lose: its node is down.
   */
  readonly Action:
    | 'create'
    | 'adopt'
    | 'unfollow'
    | 'move'
    | 'failover'
    | 'restore'
    | 'reset'
    | 'keep'
    | 'stay'
    | 'lose';
  /** Names of the data's node before and after the change. */
  readonly From?: string;
  readonly To?: string;
  readonly Reason?: string;
}

export interface PlannedRequestJson {
  readonly Method: string;
  readonly Path: string;
  readonly Body?: string;
  readonly UserAgent?: string;
}

export interface PlanJson {
  readonly Requests?: readonly PlannedRequestJson[];
  readonly NodesDown?: readonly string[];
  /** Returns the replies to the requests, and forecasts nothing. */
  readonly RepliesOnly?: boolean;
}

export const PLAN_ROUTES = {
  /** Forecasts the effects of requests and of lost nodes; changes nothing. */
  'POST /shoal/plan': operation<{ body: PlanJson; reply: PlanView | Pick<PlanView, 'Replies'> }>('deploy'),
};
