import type { ServiceId } from '#proto/types/ids.ts';
import type { Controller, ReconcileContext } from '../orchestrator/controller.ts';
import { inGroups, truncated } from '../orchestrator/plans.ts';
import type { Change } from '../store/changes.ts';
import type { Draft, StoreEvent } from '../store/view.ts';

export interface ReconcileOpts {
  readonly controllers: readonly Controller[];
  /** Tasks in the scope of one pass. A service with more gets a pass of its own, with a single round. */
  readonly tasksMax: number;
  /**
   * Limit on the changes of one pass. It applies to each controller, so that the scheduler can place all tasks just created.
   */
  readonly changesMax: number;
}

export interface ReconcileResult {
  /** All planned changes, in the order in which they were applied to the draft. */
  readonly changes: readonly Change[];
  /** Wall-clock time at which this scope needs another pass even if nothing changes; Infinity for none. */
  readonly requeueAtMs: number;
  /** truncated: a controller reached `changesMax`, so the scope needs another pass. endless: the last round still had changes. */
  readonly outcome: 'done' | 'truncated' | 'endless';
}

type OnFailure = (controller: string, error: unknown) => void;

/** Limit on the rounds of a pass, in case controllers keep undoing each other's changes. */
const ROUNDS_MAX = 20;
/** Pause before a controller that has thrown runs on the same scope again. */
const RETRY_MS = 5_000;

/**
 * Runs all controllers in order, round after round, until none plans a change. Each controller sees the changes of those
 * before it. If a controller throws, `onFailure` is called and the others still run.
 */
export function reconcile(
  opts: ReconcileOpts,
  draft: Draft,
  context: ReconcileContext,
  onFailure: OnFailure,
): ReconcileResult {
  const pass = new Pass(opts, draft, onFailure);
  let { scope } = context;
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const changesBefore = pass.changes.length;
    const changed = pass.runRound({ ...context, scope });
    const services = changed.services.intersection(context.scope.services);
    if (pass.isTruncated) return pass.result('truncated');
    const tasks = [...services].reduce((sum, id) => sum + draft.tasks.serviceTaskCount(id), 0);
    // The specs that a controller writes get their versions with the commit, which also queues their services.
    if (pass.changes.length === changesBefore || tasks > opts.tasksMax || changed.needsCommit)
      return pass.result('done');
    scope = {
      services,
      nodes: new Set(),
      volumes: changed.volumes.intersection(context.scope.volumes),
      stacks: new Set(),
    };
  }
  return pass.result('endless');
}

interface Changed {
  readonly services: Set<ServiceId>;
  readonly volumes: Set<string>;
  needsCommit: boolean;
}

class Pass {
  readonly changes: Change[] = [];
  isTruncated = false;
  readonly #opts: ReconcileOpts;
  readonly #draft: Draft;
  readonly #onFailure: OnFailure;
  readonly #changeCounts = new Map<Controller, number>();
  #requeueAtMs = Number.POSITIVE_INFINITY;

  constructor(opts: ReconcileOpts, draft: Draft, onFailure: OnFailure) {
    this.#opts = opts;
    this.#draft = draft;
    this.#onFailure = onFailure;
  }

  /** Runs every controller once. Returns the services and volumes that the round has changed. */
  runRound(context: ReconcileContext): Changed {
    const changed: Changed = { services: new Set(), volumes: new Set(), needsCommit: false };
    for (const controller of this.#opts.controllers) {
      try {
        for (const group of this.#plan(controller, context)) {
          for (const event of this.#draft.apply(...group)) addChanged(event, changed);
          changed.needsCommit ||= group.some(({ kind }) => kind === 'putService');
          this.changes.push(...group);
        }
      } catch (error) {
        this.#requeueAtMs = Math.min(this.#requeueAtMs, context.nowMs + RETRY_MS);
        this.#onFailure(controller.name, error);
      }
    }
    return changed;
  }

  result(outcome: ReconcileResult['outcome']): ReconcileResult {
    return { changes: this.changes, requeueAtMs: this.#requeueAtMs, outcome };
  }

  #plan(controller: Controller, context: ReconcileContext): (readonly Change[])[] {
    const plan = controller.plan(this.#draft, context);
    const { changes, requeueAtMs = Number.POSITIVE_INFINITY } = plan;
    const earlier = this.#changeCounts.get(controller) ?? 0;
    this.#changeCounts.set(controller, earlier + changes.length);
    this.#requeueAtMs = Math.min(this.#requeueAtMs, requeueAtMs);
    this.isTruncated ||= earlier + changes.length > this.#opts.changesMax;
    return inGroups(truncated(plan, this.#opts.changesMax - earlier), plan);
  }
}

function addChanged(event: StoreEvent, changed: Changed): void {
  const { services, volumes } = changed;
  changed.needsCommit ||= event.table === 'deployment';
  if (event.table === 'volume') {
    volumes.add(event.id);
    for (const { serviceId } of event.row?.users ?? []) services.add(serviceId);
  }
  if (event.table === 'service') services.add(event.id as ServiceId);
  const task = event.table === 'task' ? (event.row ?? event.previous) : undefined;
  if (task !== undefined) services.add(task.serviceId);
}
