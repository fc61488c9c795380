import type { ServiceId } from '#proto/types/ids.ts';
import type { Controller, ReconcileContext } from '../orchestrator/controller.ts';
import type { Change } from '../store/changes.ts';
import type { Draft } from '../store/view.ts';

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
 * Like `reconcile`, but yields after each controller and after every 500 changes. For a service of many thousand tasks a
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
    for (const change of plan.changes) {
      this.isTruncated = this.changes.length >= this.#opts.changesMax;
      if (this.isTruncated) return;
      const serviceId = serviceOf(this.#draft, change);
      if (serviceId !== undefined) changed.add(serviceId);
      this.#draft.apply(change);
      this.changes.push(change);
      if (this.changes.length % CHANGES_PER_STEP === 0) yield;
    }
  }
}

function countTasks({ tasks }: Draft, services: Iterable<ServiceId>): number {
  let count = 0;
  for (const id of services) count += tasks.serviceTaskCount(id);
  return count;
}

/** The service that a change is about; undefined for changes of nodes, networks and the cluster. */
function serviceOf(draft: Draft, change: Change): ServiceId | undefined {
  if ('serviceId' in change) return change.serviceId;
  return 'taskId' in change ? draft.tasks.get(change.taskId)?.serviceId : undefined;
}
