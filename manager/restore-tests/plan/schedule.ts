import { DAY_MS } from '#proto/base/duration.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isTrial } from '#proto/types/trial.ts';
import type { RestoreTest } from '#proto/types/volumes/restore-test.ts';
import type { CreationContext } from '../../control/networks.ts';
import { nextTime } from '../../orchestrator/schedules/next-time.ts';
import { servicesOfStack, stackOf } from '../../orchestrator/stacks.ts';
import { cronOf } from '../../orchestrator/volumes/operations/backup-schedule.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import { newRun, putTest } from './requests.ts';
import type { Original } from './services.ts';

/** Returns the stacks that have a row or a schedule. */
export function testedStacksOf({ services, restoreTests }: StoreView): Set<string> {
  const scheduled = [...services.all()].filter(({ spec }) => settingsOf(spec).testSchedule);
  return new Set([
    ...Array.from(restoreTests.all(), ({ id }) => id),
    ...scheduled.flatMap((each) => stackOf(each) ?? []),
  ]);
}

/** Returns when the next scheduled test is due, which may be in the past; Infinity without a schedule. */
export function nextTestAtMs(row: RestoreTest | undefined): number {
  const { rules = [], sinceMs = 0 } = row?.schedule ?? {};
  const crons = rules.map(cronOf).filter((cron) => typeof cron === 'object');
  return Math.min(...crons.flatMap((cron) => nextTime(cron, 'UTC', sinceMs) ?? []));
}

/** Keeps the row of a stack without a test in progress, and begins one if it is due. Several missed times cause one test. */
export function planSchedule(original: Original, context: CreationContext): Change[] {
  const { view, stack: id } = original;
  const { nowMs } = context;
  const stored = view.restoreTests.get(id);
  if (servicesOfStack(view, id).length === 0)
    return stored ? [{ kind: 'delete', table: 'restoreTest', id }] : [];
  const { schedule, ...row } = stored ?? { id, schedule: undefined };
  const rules = rulesOf(original);
  if (rules.length === 0) return schedule ? [putTest(row)] : [];
  const renewed = { ...row, schedule: { rules, sinceMs: nowMs } };
  // A time that is far ahead was written with a wrong clock.
  if (!schedule || !sameValue(schedule.rules, rules) || schedule.sinceMs > nowMs + DAY_MS)
    return [putTest(renewed)];
  return nextTestAtMs(stored) > nowMs ? [] : [putTest({ ...renewed, run: newRun(original, {}, context) })];
}

/** A preview has the labels of production, but no backups. */
function rulesOf({ view, stack }: Original): string[] {
  if (view.stacks.get(stack)?.preview || isTrial(view.cluster)) return [];
  const rules = servicesOfStack(view, stack).flatMap(({ spec }) => settingsOf(spec).testSchedule || []);
  return [...new Set(rules)].filter((rule) => rule !== 'never');
}
