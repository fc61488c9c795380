import type { Service } from '#proto/types/objects.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import { servicesOfStack } from '../stacks.ts';

/*
 * `docker stack deploy` writes every service of its file, changed or not, in random order, and does not tell when it has
 * finished. A dependency that was last written before a service may thus be about to get a new spec.
 */

/** A client that has written no service of the stack for this long has finished. It looks up an image before each write. */
const PAUSE_MS = 10_000;
/** Further writes to the stack extend the wait up to this limit. */
const WAIT_MS_MAX = 120_000;
/** The leader writes a row within this time after the time that it records in it. */
const COMMIT_MS_MAX = 1_000;

/**
 * Returns until when a service that was written at `sinceMs` waits for a write of one of its dependencies; 0 if it need not.
 */
export function awaitsWriteUntilMs(
  view: StoreView,
  service: Service,
  dependency: Service,
  sinceMs: number,
): number {
  const stack = service.spec.labels?.[STACK_LABEL];
  if (stack === undefined || dependency.spec.labels?.[STACK_LABEL] !== stack) return 0;
  if (writtenAtMs(view, dependency) > sinceMs) return 0;
  if (service.previousSpec === undefined && wasStarting(view, dependency, sinceMs)) return 0;
  const lastMs = servicesOfStack(view, stack).reduce(
    (last, each) => Math.max(last, writtenAtMs(view, each)),
    sinceMs,
  );
  return Math.min(lastMs + PAUSE_MS, sinceMs + WAIT_MS_MAX);
}

/** Whether a service was written just before `atMs` and its tasks were still on their way, as in a stack's first deployment. */
function wasStarting(view: StoreView, service: Service, atMs: number): boolean {
  if (writtenAtMs(view, service) < atMs - PAUSE_MS) return false;
  return view.tasks
    .lazyByService(service.id)
    .some((task) => task.specVersion === service.specVersion && task.task.updatedAtMs >= atMs);
}

/**
 * Returns when a client has last written a service. A write without a change shows only in the time of the row, and only if
 * the leader had no reason to write the row itself.
 */
function writtenAtMs(view: StoreView, service: Service): number {
  const { id, specVersion, update, scaling, schedule, updatedAtMs } = service;
  const changedAtMs = view.revision(id, specVersion)?.createdAtMs ?? 0;
  if (schedule !== undefined || (update !== undefined && update.completedAtMs === undefined))
    return changedAtMs;
  const ownMs = Math.max(changedAtMs, update?.completedAtMs ?? 0, scaling?.atMs ?? 0);
  return updatedAtMs > ownMs + COMMIT_MS_MAX ? updatedAtMs : changedAtMs;
}
