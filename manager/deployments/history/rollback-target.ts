import { refused, ShoalError } from '#proto/base/errors.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import { isUnchanged } from '../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../store/view.ts';
import { type HistoryEntry, historyOf, stackNotFound } from './history.ts';
import { isRelease, releaseSpecsOf } from './release.ts';

/* Chooses the deployment that a rollback of a stack restores. Pure. */

/**
 * Returns the deployment with this number; by default the last good one with another release than the stack has. Throws
 * NOT_FOUND for an unknown stack or number, FAILED_PRECONDITION if there is no good deployment to go back to.
 */
export function rollbackTargetOf(view: StoreView, stack: string, number?: number): HistoryEntry {
  const services = servicesOfStack(view, stack);
  if (services.length === 0) throw stackNotFound(stack);
  const history = historyOf(view, stack);
  const releases = history
    .filter((entry) => isRelease(view, stack, entry))
    .map((entry) => ({ ...entry, specs: releaseSpecsOf(view, stack, entry) }));
  const running = releaseSpecsOf(view, stack, {
    number: Number.POSITIVE_INFINITY,
    specs: services.map(({ spec }) => spec),
  });
  const wanted = number ?? lastGood(releases, running)?.number;
  const found = history.find((each) => each.number === wanted);
  if (found !== undefined) return found;
  const known = history.map((each) => each.number).join(', ');
  if (number !== undefined)
    throw new ShoalError('NOT_FOUND', `stack ${stack} has no deployment ${number}: it has ${known}`);
  if (releases.length < 2)
    throw refused(
      `stack ${stack} has no deployment before the last one${history.length < 2 ? '' : '. A rollback undoes no scaling, maintenance or rotation'}`,
    );
  throw refused(
    `stack ${stack} has no earlier deployment that succeeded: to restore one anyway, name its number (${known})`,
  );
}

function lastGood(
  history: readonly HistoryEntry[],
  services: readonly ServiceSpec[],
): HistoryEntry | undefined {
  const newest = history.at(-1);
  // A second request while a rollback runs must not return to the deployment that it leaves.
  const restores = newest?.result === undefined ? newest?.stored?.spec.restores : undefined;
  if (restores !== undefined) return history.find(({ number }) => number === restores) ?? newest;
  const good = withoutUndone(history).filter(({ isGood }) => isGood);
  if (good[0] !== newest) return good[0];
  return good.find((entry) => !isInEffect(entry, services) && !onlyAdded(entry, newest, services)) ?? good[1];
}

/** Returns the deployments, the newest first, without those that a later rollback has undone. */
function withoutUndone(history: readonly HistoryEntry[]): HistoryEntry[] {
  const entries: HistoryEntry[] = [];
  let numberMax = Number.POSITIVE_INFINITY;
  for (const entry of history.toReversed()) {
    if (entry.number > numberMax) continue;
    entries.push(entry);
    if (entry.result === 'succeeded') numberMax = entry.stored?.spec.restores ?? numberMax;
  }
  return entries;
}

/** Whether the stack has the services of a deployment and no others, and each has its spec. */
function isInEffect({ specs }: HistoryEntry, services: readonly ServiceSpec[]): boolean {
  return specs.length === services.length && hasSpecs({ specs }, services);
}

function hasSpecs({ specs }: Pick<HistoryEntry, 'specs'>, services: readonly ServiceSpec[]): boolean {
  return specs.every((spec) =>
    services.some((each) => each.name === spec.name && isUnchanged({ spec: each }, spec)),
  );
}

/** Whether an entry is the newest one, or the one that this has restored, and the stack differs only by later services. */
function onlyAdded(
  entry: HistoryEntry,
  newest: HistoryEntry | undefined,
  services: readonly ServiceSpec[],
): boolean {
  const isCurrent = entry === newest || entry.number === newest?.stored?.spec.restores;
  return isCurrent && hasSpecs(entry, services);
}
