import type { Alert, AlertEffect } from '#proto/types/alert.ts';
import { deriveId } from '#proto/types/ids.ts';
import type { Stored } from '#proto/types/objects.ts';
import type { Problem, ProblemLevel } from '#proto/types/problem.ts';
import type { Change, Expectation, Update } from '../../../store/changes.ts';
import { withoutStoredFields } from '../../../store/unstored.ts';
import type { StoreView } from '../../../store/view.ts';
import { concerns, silenceOf } from './audience.ts';
import { hasLasted, hasPassed, type Sightings } from './sightings.ts';

export interface AlertContext {
  readonly view: StoreView;
  /** In the order of `findProblems`. */
  readonly problems: readonly Problem[];
  readonly sightings: Sightings;
  readonly nowMs: number;
}

type Row = Omit<Alert, keyof Stored>;

/** With this many open alerts, no other of a level begins. Warnings cannot take the room of errors. */
const OPEN_MAX: Readonly<Record<ProblemLevel, number>> = { warning: 250, error: 500 };
const ENDED_MAX = 500;
const ENDED_KEPT_MS = 7 * 24 * 3_600_000;
const CHANGES_MAX = 100;
/** Figures in a summary may change at each check. This bounds the writes that they cause. */
const REWRITE_AFTER_MS = 30_000;
/** Beyond `ofAny`, an alert gets only the first effect of each further project. */
const EFFECTS_MAX = { ofAny: 20, inAll: 60 };
const SUMMARY_CHARS_MAX = 200;
const CAUSE_CHARS_MAX = 600;

/** Returns the changes that begin, extend, end and remove alerts, and remove ended silences. Usually there is none. */
export function planAlerts(context: AlertContext): Update {
  const { view, nowMs } = context;
  const rows = changedRows(context).slice(0, CHANGES_MAX);
  const silences = [...view.alertSilences.all()].filter(({ untilMs }) => untilMs <= nowMs);
  return {
    expects: rows.map(
      ({ id }): Expectation => ({ table: 'alert', id, version: view.alerts.get(id)?.version ?? 0 }),
    ),
    changes: [
      ...rows.map((alert): Change => ({ kind: 'putAlert', alert })),
      ...outdated(context).map(({ id }): Change => ({ kind: 'delete', table: 'alert', id })),
      ...silences.map(({ id }): Change => ({ kind: 'delete', table: 'alertSilence', id })),
    ],
  };
}

function changedRows(context: AlertContext): Row[] {
  const { view, problems, sightings, nowMs } = context;
  const stored = Map.groupBy(view.alerts.all(), ({ problemKey }) => problemKey);
  const open = [...view.alerts.all()].filter(({ endedAtMs }) => endedAtMs === undefined);
  const openKeys = new Set(open.map(({ problemKey }) => problemKey));
  const byKey = new Map(problems.map((problem) => [problem.key, problem]));
  const effects = Map.groupBy(problems, ({ causedBy }) => causedBy);
  const completed = (row: Row): Row =>
    withReceivers(context, withEffects(row, effects.get(row.problemKey) ?? []));
  const begun = problems
    .filter((each) => view.alertReceivers.size > 0 && !openKeys.has(each.key) && hasLasted(each, sightings))
    .filter(({ level }, index) => open.length + index < OPEN_MAX[level])
    .map((problem) => completed(newRow(problem, stored.get(problem.key) ?? [], nowMs)));
  const changed = open.flatMap((alert) => {
    const row = withoutStoredFields(alert);
    if (hasPassed(alert, stored.get(alert.problemKey) ?? [], sightings)) return { ...row, endedAtMs: nowMs };
    const problem = byKey.get(alert.problemKey);
    if (problem === undefined) return [];
    const next = completed(isOutdated(alert, problem, nowMs) ? { ...row, ...contentOf(problem) } : row);
    return next === row ? [] : next;
  });
  return [...begun, ...changed];
}

/** The id follows from the stored alerts, so a write whose outcome is unknown cannot begin a second alert. */
function newRow(problem: Problem, earlier: readonly Alert[], nowMs: number): Row {
  const number = Math.max(0, ...earlier.map((each) => each.number)) + 1;
  return {
    ...{ id: deriveId(`${problem.key} ${number}`), problemKey: problem.key, number },
    ...contentOf(problem),
    ...{ effects: [], beganAtMs: nowMs, deliveries: [] },
  };
}

/** Whether an alert takes the present words of its problem. It never becomes milder, so its receivers also get its end. */
function isOutdated(alert: Alert, problem: Problem, nowMs: number): boolean {
  if (isWorse(problem, alert)) return true;
  if (isWorse(alert, problem) || Math.abs(nowMs - alert.updatedAtMs) < REWRITE_AFTER_MS) return false;
  const { summary, cause, next } = contentOf(problem);
  return summary !== alert.summary || cause !== alert.cause || next !== alert.next;
}

type Severity = Pick<Problem, 'level' | 'kind'>;

function isWorse({ level, kind }: Severity, alert: Severity): boolean {
  if (level !== alert.level) return level === 'error';
  return kind === 'node-down' && alert.kind !== kind;
}

function contentOf({ kind, level, subject, summary, cause, next }: Problem) {
  return {
    ...{ kind, level, subject },
    summary: oneLine(summary, SUMMARY_CHARS_MAX),
    cause: oneLine(cause, CAUSE_CHARS_MAX),
    next: oneLine(next, CAUSE_CHARS_MAX),
  };
}

/** Returns a user's text without control characters. */
function oneLine(text: string, charsMax: number): string {
  const line = text.replace(/[\s\p{Cc}\u202a-\u202e\u2066-\u2069]+/gu, ' ').trim();
  return (line.length > charsMax ? `${line.slice(0, charsMax - 1)}…` : line).toWellFormed();
}

/** Effects are only added, which bounds the writes of an alert. */
function withEffects(row: Row, problems: readonly Problem[]): Row {
  const effects = [...row.effects];
  for (const { key, summary, subject } of problems) {
    const { project } = subject;
    const isKnown = (effect: AlertEffect): boolean =>
      effect.problemKey === key || (effects.length >= EFFECTS_MAX.ofAny && effect.project === project);
    if (effects.length < EFFECTS_MAX.inAll && !effects.some(isKnown))
      effects.push({
        problemKey: key,
        summary: oneLine(summary, SUMMARY_CHARS_MAX),
        ...(project && { project }),
      });
  }
  return effects.length === row.effects.length ? row : { ...row, effects };
}

/** A receiver that is new, or was held back by a silence or a filter, gets an alert whose problem lasts. */
function withReceivers({ view, nowMs }: AlertContext, row: Row): Row {
  const added = [...view.alertReceivers.all()].filter(
    (each) => !row.deliveries.some(({ receiver }) => receiver === each.id) && concerns(each, row),
  );
  if (added.length === 0 || silenceOf(view, row, nowMs) !== undefined) return row;
  const kept = row.deliveries.filter(({ receiver }) => view.alertReceivers.get(receiver) !== undefined);
  return { ...row, deliveries: [...kept, ...added.map(({ id }) => ({ receiver: id }))] };
}

function outdated({ view, nowMs }: AlertContext): { readonly id: string }[] {
  return [...view.alerts.all()]
    .flatMap(({ id, endedAtMs }) => (endedAtMs === undefined ? [] : { id, endedAtMs }))
    .sort((a, b) => b.endedAtMs - a.endedAtMs)
    .filter(({ endedAtMs }, index) => index >= ENDED_MAX || nowMs - endedAtMs > ENDED_KEPT_MS);
}
