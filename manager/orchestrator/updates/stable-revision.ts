import { routesOf } from '#proto/types/ingress/labels.ts';
import type { UpdateStatus } from '#proto/types/objects.ts';
import { hasFailed, ranWell } from '#proto/types/verdict.ts';
import { keptSpecOf } from '../../store/kept-spec.ts';
import { judgedRevisionsOf } from '../rollout/verdicts.ts';
import { routesOfOthers } from '../routes/book.ts';
import { isRollback, openCanaryOf, type ServiceState } from '../service-state.ts';
import { isBeingDeployed } from '../stacks.ts';
import { haveSameTasks } from '../task-difference.ts';

/*
 * Finds the stable revision of a service: the last revision that ran well, to which a failed update rolls back. Each update
 * inherits it from the previous update. The update status names it only if it differs from the previous spec.
 */

/** The spec version that stands for "no revision ran well". */
const NONE = 0;

/** Returns the spec version of the stable revision according to the status of an update. */
export function stableVersionOf(state: ServiceState, status: UpdateStatus): number {
  if (status.stableVersion !== undefined) return status.stableVersion;
  const { targetVersion } = status;
  if (status.state !== 'updating' && status.state !== 'paused') return targetVersion;
  const replaced = versionsBefore(state, targetVersion).findLast(
    (each) => !isAlike(state, each, targetVersion),
  );
  return replaced ?? previousVersion(state);
}

export function withoutStableRevision({ stableVersion: _, ...status }: UpdateStatus): UpdateStatus {
  return status;
}

/** Returns the status of an update that begins, with its stable revision. */
export function inheritStableRevision(state: ServiceState, status: UpdateStatus): UpdateStatus {
  const version = lastStableVersion(state);
  // Use the newest revision with the same tasks, so that a rollback keeps later changes of labels or update settings.
  const newest = versionsBefore(state).findLast((each) => isAlike(state, each, version)) ?? version;
  const isUsual = newest === previousVersion(state) && !state.isSameTask(newest);
  return isUsual ? status : { ...status, stableVersion: newest };
}

function lastStableVersion(state: ServiceState): number {
  const { update } = state.service;
  if (update?.state === 'updating' || (update && isRollback(update))) return stableVersionOf(state, update);
  const earlier = judgedRevisionsOf(state.view, state.service).slice(0, -1);
  const proven = earlier.findLast(({ verdict }) => ranWell(verdict))?.row.specVersion ?? NONE;
  if (proven !== NONE || update?.stableVersion !== undefined)
    return Math.max(proven, update?.stableVersion ?? NONE);
  // A first spec that has had no chance to run is better than one that has failed.
  return earlier.some(({ verdict }) => hasFailed(verdict)) ? NONE : previousVersion(state);
}

/** The target of an automatic rollback, as fields of the change `rollBackService`, or the reason why there is no target. */
export type RollbackTarget = { readonly specVersion?: number } | { readonly refusal: string };

export function rollbackTarget(state: ServiceState, status: UpdateStatus): RollbackTarget {
  const specVersion = stableVersionOf(state, status);
  if (specVersion === NONE) return { refusal: 'no earlier revision ran well' };
  if (state.isSameTask(specVersion)) return { refusal: 'the last revision that ran well has the same tasks' };
  const conflict = routeConflictOf(state, specVersion);
  if (conflict !== undefined) return { refusal: conflict };
  if (specVersion === previousVersion(state)) return {};
  const isKept = state.view.revision(state.service.id, specVersion)?.settings !== undefined;
  return isKept ? { specVersion } : { refusal: 'the last revision that ran well is no longer kept' };
}

/** Another service may have taken a route that the update gave up. A deployment that has moved it takes it back itself. */
function routeConflictOf(state: ServiceState, specVersion: number): string | undefined {
  const { view, service } = state;
  const revision = view.revision(service.id, specVersion);
  const spec =
    specVersion === previousVersion(state) ? service.previousSpec : revision && keptSpecOf(revision);
  if (spec === undefined || routesOf(spec).length === 0 || isBeingDeployed(view, service)) return undefined;
  return routesOfOthers(view, new Set([spec.name])).conflictOf(spec);
}

/**
 * Returns the fields of `rollBackService` for a rollback that a user requests. It restores the previous spec, whether that
 * ran well or not. While canaries run, it restores the stable revision instead: if the service was scaled meanwhile, the
 * previous spec is the canaries' spec too.
 */
export function requestedRollback(
  state: ServiceState,
  update: UpdateStatus,
): { readonly update: UpdateStatus; readonly specVersion?: number } {
  const { update: before } = state.service;
  if (before === undefined) return { update };
  const isUsual = before.state === 'completed' && before.stableVersion === undefined;
  if (isUsual && judgedRevisionsOf(state.view, state.service).at(-2)?.verdict?.result === 'succeeded')
    return { update };
  const target = openCanaryOf(state.service) && rollbackTarget(state, before);
  if (target && !('refusal' in target)) return { update, ...target };
  const stable = stableVersionOf(state, before);
  return { update: stable === previousVersion(state) ? update : { ...update, stableVersion: stable } };
}

function previousVersion({ service }: ServiceState): number {
  return service.previousSpecVersion ?? NONE;
}

/** Returns the versions of the stored revisions before a spec version, the oldest first. */
function versionsBefore({ view, service }: ServiceState, version = service.specVersion): number[] {
  return view
    .revisionsOf(service.id)
    .flatMap(({ specVersion }) => (specVersion < version ? specVersion : []));
}

function isAlike({ view, service }: ServiceState, a: number, b: number): boolean {
  const [first, second] = [view.revision(service.id, a), view.revision(service.id, b)];
  return first !== undefined && second !== undefined && haveSameTasks(first, second);
}
