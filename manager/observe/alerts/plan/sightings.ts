import type { Alert } from '#proto/types/alert.ts';
import type { Problem, ProblemKind } from '#proto/types/problem.ts';
import type { StoreView } from '../../../store/view.ts';
import { isPassingKey, nodeKey } from '../../status/problems/context.ts';

/* The waiting times of alerts. They are in the leader's memory only: a new leader waits anew. */

/** What the leader's checks have seen of one key. */
interface Sighting {
  /** For how long the problem was found without a cause. Short gaps neither count nor reset it. */
  readonly lastedMs: number;
  /** Undefined if the last check has found the problem. */
  readonly absentMs?: number;
  readonly wasEffect: boolean;
}

export type Sightings = ReadonlyMap<string, Sighting>;

/** The result of one check. */
export interface Check {
  readonly view: StoreView;
  readonly problems: readonly Problem[];
  /** The time since the previous check. */
  readonly elapsedMs: number;
  /** The time since this leader's first check. */
  readonly leadingMs: number;
}

const BEGIN_MS = 20_000;
/** A lost node causes these before it is down, which takes 30 seconds after an election. Too few tasks are found after 10. */
const LONGER_BEGIN_MS: Partial<Record<ProblemKind, number>> = {
  'manager-missing': 40_000,
  'failover-blocked': 40_000,
  'server-errors': 40_000,
  'too-few-tasks': 30_000,
  'job-overdue': 30_000,
};
/** A first standby copy has this time. */
const PASSING_MS = 10 * 60_000;
/** When its cause has ended, an effect gets this time to end, too. */
const RECOVERY_MS = 120_000;
const END_MS = 30_000;
/** The alert of a key that had this many others shortly before ends later, so that a flapping problem stays one alert. */
const FLAPPING = { alertsMin: 2, withinMs: 15 * 60_000, endMs: 5 * 60_000 };
/** A new leader has the requests of a whole minute after this time. */
const REQUESTS_KNOWN_MS = 60_000;

/** Returns the sightings with which a new leader begins: the effects of the alerts that are open or have just ended. */
export function inheritedSightings({ alerts }: StoreView, nowMs: number): Sightings {
  const recent = [...alerts.all()].filter(({ endedAtMs = nowMs }) => nowMs - endedAtMs < RECOVERY_MS);
  const keys = recent.flatMap(({ effects }) => effects.map(({ problemKey }) => problemKey));
  return new Map(keys.map((key) => [key, { lastedMs: 0, absentMs: 0, wasEffect: true }]));
}

/** Returns the sightings after a check. */
export function sightingsAfter(before: Sightings, check: Check): Sightings {
  const { view, problems, elapsedMs } = check;
  const open = [...view.alerts.all()].filter(({ endedAtMs }) => endedAtMs === undefined);
  const absent = (key: string): Sighting & { readonly absentMs: number } => {
    const { lastedMs = 0, absentMs = -elapsedMs, wasEffect = false } = before.get(key) ?? {};
    return { lastedMs, absentMs: absentMs + elapsedMs, wasEffect };
  };
  const after = new Map<string, Sighting>();
  for (const key of before.keys()) if (absent(key).absentMs < END_MS) after.set(key, absent(key));
  const unknown = keysOfUnknownNodes(view);
  for (const { problemKey: key, kind } of open) {
    const isUnknown = unknown.has(key) || (kind === 'server-errors' && check.leadingMs < REQUESTS_KNOWN_MS);
    after.set(key, { ...absent(key), ...(isUnknown && { absentMs: 0 }) });
  }
  for (const problem of problems) after.set(problem.key, found(before.get(problem.key), problem, elapsedMs));
  return after;
}

function found(before: Sighting | undefined, { causedBy }: Problem, elapsedMs: number): Sighting {
  if (causedBy !== undefined) return { lastedMs: 0, wasEffect: true };
  if (before === undefined) return { lastedMs: 0, wasEffect: false };
  const { lastedMs, absentMs, wasEffect } = before;
  return { lastedMs: lastedMs + (absentMs === undefined ? elapsedMs : 0), wasEffect };
}

function keysOfUnknownNodes({ nodes }: StoreView): Set<string> {
  const unknown = [...nodes.all()].filter(
    ({ status }) => status.state !== 'ready' && status.state !== 'down',
  );
  return new Set(unknown.map(({ id }) => nodeKey(id)));
}

/** Whether a problem of the last check has lasted long enough for an alert of its own. */
export function hasLasted({ key, kind }: Problem, sightings: Sightings): boolean {
  const { lastedMs = 0, wasEffect = false } = sightings.get(key) ?? {};
  if (isPassingKey(key)) return lastedMs >= PASSING_MS;
  return lastedMs >= (wasEffect ? RECOVERY_MS : (LONGER_BEGIN_MS[kind] ?? BEGIN_MS));
}

/** Whether the problem of an open alert has been absent for long enough. `ofKey` are all stored alerts of its key. */
export function hasPassed(alert: Alert, ofKey: readonly Alert[], sightings: Sightings): boolean {
  const earlier = ofKey.filter(({ endedAtMs = 0 }) => alert.beganAtMs - endedAtMs < FLAPPING.withinMs);
  const endMs = earlier.length >= FLAPPING.alertsMin ? FLAPPING.endMs : END_MS;
  return (sightings.get(alert.problemKey)?.absentMs ?? 0) >= endMs;
}
