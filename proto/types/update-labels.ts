import { parseDuration } from '../base/duration.ts';
import { invalid } from '../base/errors.ts';
import { checkKnownLabel, type KnownLabel } from './known-labels.ts';
import { isJob, type LabelMap, type ServiceSpec } from './specs.ts';

/* Labels of a service that choose how its updates go on and end. */

export const UPDATE_PREFIX = 'shoal.update.';
const DEADLINE = `${UPDATE_PREFIX}deadline`;
export const CANARY = `${UPDATE_PREFIX}canary`;
const HOLD = `${CANARY}.hold`;
export const CANARY_ERRORS = `${CANARY}.errors`;

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** As long as Kubernetes waits for progress. Longer than most images take to download. */
export const DEADLINE_MS_DEFAULT = 10 * MINUTE_MS;
const DEADLINE_MS_MAX = 24 * HOUR_MS;
const HOLD_MS_DEFAULT = 5 * MINUTE_MS;
/** Longer trials are better made with a second service. */
const HOLD_MS_MAX = 7 * 24 * HOUR_MS;

/** The first tasks of an update, which run alone for a while. */
export interface Canary {
  /** Their number in a service with this many tasks. */
  readonly tasksOf: (tasks: number) => number;
  readonly holdMs: number;
  /** Share of its TCP connections that a canary may refuse or reset, above 0 and below 1. Absent without a limit. */
  readonly errorsMax?: number;
}

const LABELS: Readonly<Record<string, KnownLabel>> = {
  [DEADLINE]: { allowed: 'a duration from 1s to 24h, such as 10m', parse: parseDeadline },
  [CANARY]: { allowed: 'a number of tasks, such as 1, or a share from 1% to 99%', parse: parseShare },
  [HOLD]: { allowed: 'a duration from 1s to 168h, such as 5m', parse: parseHold },
  [CANARY_ERRORS]: { allowed: 'a share of connections from 0.1% to 99%, such as 5%', parse: parseErrors },
};

/** Throws INVALID_ARGUMENT for a wrong one of a service's labels that start with UPDATE_PREFIX. */
export function checkUpdateLabel({ mode, labels = {} }: ServiceSpec, name: string, value: string): void {
  checkKnownLabel(LABELS, UPDATE_PREFIX, name, value);
  if (isJob(mode)) throw invalid(`label ${name}=${value}: jobs have no rolling updates`);
  if ((name === HOLD || name === CANARY_ERRORS) && labels[CANARY] === undefined)
    throw invalid(`label ${name}=${value}: needs the label ${CANARY} with the number of tasks`);
}

/** Returns how long an update waits for the next healthy task. */
export function deadlineMsOf(labels: LabelMap = {}): number {
  return parseDeadline(labels[DEADLINE] ?? '') ?? DEADLINE_MS_DEFAULT;
}

/** Returns undefined if updates of the service have no canaries. */
export function canaryOf(labels: LabelMap = {}): Canary | undefined {
  const tasksOf = parseShare(labels[CANARY] ?? '');
  const errorsMax = parseErrors(labels[CANARY_ERRORS] ?? '');
  const holdMs = parseHold(labels[HOLD] ?? '') ?? HOLD_MS_DEFAULT;
  return tasksOf && { tasksOf, holdMs, ...(errorsMax === undefined ? {} : { errorsMax }) };
}

function parseDeadline(value: string): number | undefined {
  return parseUpTo(DEADLINE_MS_MAX, value);
}

function parseHold(value: string): number | undefined {
  return parseUpTo(HOLD_MS_MAX, value);
}

function parseUpTo(msMax: number, value: string): number | undefined {
  const ms = parseDuration(value);
  return ms !== undefined && ms >= 1_000 && ms <= msMax ? Math.round(ms) : undefined;
}

function parseShare(value: string): Canary['tasksOf'] | undefined {
  const [, digits = '', percent] = /^([1-9]\d{0,5})(%?)$/.exec(value) ?? [];
  const number = Number(digits);
  if (number === 0 || (percent === '%' && number > 99)) return undefined;
  return percent === '%' ? (tasks) => Math.ceil((tasks * number) / 100) : () => number;
}

function parseErrors(value: string): number | undefined {
  const [, percent = ''] = /^(\d\d?(?:\.\d)?)%$/.exec(value) ?? [];
  return Number(percent) > 0 && Number(percent) <= 99 ? Number(percent) / 100 : undefined;
}
