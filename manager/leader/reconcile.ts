import type { ServiceId } from '#proto/types/ids.ts';
import type { Controller, ReconcileContext } from '../orchestrator/controller.ts';
import type { Change } from '../store/changes.ts';
import type { Draft, StoreEvent } from '../store/view.ts';

export interface ReconcileResult {
  /** All planned changes, in the order in which they were applied to the draft. */
  readonly changes: readonly Change[];
  /** Wall-clock time at which this scope needs another pass even if nothing changes; Infinity for none. */
  readonly requeueAtMs: number;
  /** False if the controllers still planned changes in round `roundsMax`. */
  readonly converged: boolean;
  /** The pass reached `changesMax`, or would have in its next round: reconcile the same scope again. */
  readonly truncated: boolean;
}

export interface ReconcileOpts {
  readonly controllers: readonly Controller[];
  /** Rounds of one pass. The limit stops controllers that undo each other's changes for ever. */
  readonly roundsMax: number;
  /**
   * Changes of one pass, so that a long plan does not block the loop. The limit rises to a quarter of the tasks in scope:
   * otherwise a large service would be read again for every few of its tasks.
   */
  readonly changesMax: number;
  /** If the services changed by a round have more tasks than this, the next pass checks them instead of another round. */
  readonly tasksMax: number;
}

type OnFailure = (controller: string, error: unknown) => void;

/**
 * Runs all controllers in order, again and again, until a round plans no change. Each controller sees the changes of those
 * before it. If a controller throws, `onFailure` is called and the others still run.
 */
export function reconcile(...args: Parameters<typeof reconcileInSteps>): ReconcileResult {
  const steps = reconcileInSteps(...args);
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/**
 * Like `reconcile`, but yields after each controller and after about every 500 changes. For a service of many thousand tasks a
 * step takes some milliseconds, the whole pass some hundred.
 */
export function* reconcileInSteps(
  opts: ReconcileOpts,
  draft: Draft,
  context: ReconcileContext,
  onFailure: OnFailure,
): Generator<undefined, ReconcileResult> {
  const { scope } = context;
  const tasksInScope = scope === 'all' ? 0 : countTasks(draft, scope.services);
  const changesMax = Math.max(opts.changesMax, Math.floor(tasksInScope / 4));
  const pass = new Pass({ ...opts, changesMax }, draft, onFailure);
  let current = context;
  for (let round = 0; round < opts.roundsMax; round++) {
    const changesBefore = pass.changes.length;
    const services = yield* pass.round(current);
    if (pass.isTruncated || pass.changes.length === changesBefore) return pass.result(true);
    // Another round like this one would be cut off, and leave tasks that are created but not assigned.
    pass.isTruncated = 2 * pass.changes.length - changesBefore > changesMax;
    if (pass.isTruncated || countTasks(draft, services) > opts.tasksMax) return pass.result(true);
    // The next round only has to check what this one changed.
    current = { ...context, scope: { services, nodes: new Set() } };
  }
  return pass.result(false);
}

const CHANGES_PER_STEP = 500;

class Pass {
  readonly changes: Change[] = [];
  isTruncated = false;
  readonly #opts: ReconcileOpts;
  readonly #draft: Draft;
  readonly #onFailure: OnFailure;
  #requeueAtMs = Number.POSITIVE_INFINITY;

  constructor(opts: ReconcileOpts, draft: Draft, onFailure: OnFailure) {
    this.#opts = opts;
    this.#draft = draft;
    this.#onFailure = onFailure;
  }

  /** Runs every controller once. Returns the services for which changes were planned. */
  *round(context: ReconcileContext): Generator<undefined, Set<ServiceId>> {
    const changed = new Set<ServiceId>();
    for (const controller of this.#opts.controllers) {
      if (this.isTruncated) break;
      try {
        yield* this.#run(controller, context, changed);
      } catch (error) {
        this.#onFailure(controller.name, error);
      }
      yield;
    }
    return changed;
  }

  result(converged: boolean): ReconcileResult {
    return {
      changes: this.changes,
      requeueAtMs: this.#requeueAtMs,
      converged,
      truncated: this.isTruncated,
    };
  }

  *#run(
    controller: Controller,
    context: ReconcileContext,
    changed: Set<ServiceId>,
  ): Generator<undefined, void> {
    const plan = controller.plan(this.#draft, context);
    this.#requeueAtMs = Math.min(this.#requeueAtMs, plan.requeueAtMs ?? this.#requeueAtMs);
    const allowed = plan.changes.slice(0, this.#opts.changesMax - this.changes.length);
    for (const batch of batchesOf(allowed)) {
      for (const event of this.#draft.apply(...batch)) {
        const serviceId = serviceOf(event);
        if (serviceId !== undefined) changed.add(serviceId);
      }
      const steps = Math.floor(this.changes.length / CHANGES_PER_STEP);
      if (Math.floor(this.changes.push(...batch) / CHANGES_PER_STEP) > steps) yield;
    }
    this.isTruncated = allowed.length < plan.changes.length;
  }
}

/**
 * Joins consecutive changes of tasks, which are applied faster together. Other changes stay alone: they can be refused, which
 * must not undo those before them.
 */
function batchesOf(changes: readonly Change[]): Change[][] {
  const batches: Change[][] = [];
  let open: Change[] | undefined;
  for (const change of changes) {
    const isOfTask = change.kind === 'createTask' || 'taskId' in change;
    if (isOfTask && open !== undefined && open.length < CHANGES_PER_STEP) open.push(change);
    else {
      batches.push([change]);
      open = isOfTask ? batches.at(-1) : undefined;
    }
  }
  return batches;
}

function countTasks({ tasks }: Draft, services: Iterable<ServiceId>): number {
  let count = 0;
  for (const id of services) count += tasks.serviceTaskCount(id);
  return count;
}

/** The service that an event is about; undefined for nodes, networks and the cluster. */
function serviceOf(event: StoreEvent): ServiceId | undefined {
  if (event.table === 'task') return (event.row ?? event.previous)?.serviceId;
  return event.table === 'service' ? (event.id as ServiceId) : undefined;
}
