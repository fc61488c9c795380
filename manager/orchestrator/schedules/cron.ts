import { invalid, type ShoalError } from '#proto/base/errors.ts';

/*
 * No library reads schedules: they are stored, so what is accepted, and when it is due at a change of the clocks
 * (next-time.ts), must be the same on all managers and in all releases.
 */

/** The values that each field of a cron expression allows, in ascending order. */
export interface CronExpression {
  readonly minutes: readonly number[];
  readonly hours: readonly number[];
  readonly daysOfMonth: readonly number[];
  /** 1 for January. */
  readonly months: readonly number[];
  /** 0 for Sunday. */
  readonly daysOfWeek: readonly number[];
  /**
   * Whether a date needs to match only one of the two day fields. As in crontab(5), true if neither field begins with `*`:
   * `0 0 13 * FRI` means every 13th and every Friday.
   */
  readonly eitherDay: boolean;
}

interface Field {
  readonly name: string;
  readonly min: number;
  readonly max: number;
  /** Names of the values from `min` on. */
  readonly names?: readonly string[];
}

const MINUTE: Field = { name: 'minute', min: 0, max: 59 };
const HOUR: Field = { name: 'hour', min: 0, max: 23 };
const DAY_OF_MONTH: Field = { name: 'day of month', min: 1, max: 31 };
const MONTHS = ['JAN', 'FEB', 'MAR', 'APR', 'MAY', 'JUN', 'JUL', 'AUG', 'SEP', 'OCT', 'NOV', 'DEC'];
const MONTH: Field = { name: 'month', min: 1, max: 12, names: MONTHS };
/** Both 0 and 7 are Sunday. */
const DAY_OF_WEEK: Field = {
  name: 'day of week',
  min: 0,
  max: 7,
  names: ['SUN', 'MON', 'TUE', 'WED', 'THU', 'FRI', 'SAT'],
};

const SHORTCUTS: Readonly<Record<string, string>> = {
  '@yearly': '0 0 1 1 *',
  '@annually': '0 0 1 1 *',
  '@monthly': '0 0 1 * *',
  '@weekly': '0 0 * * 0',
  '@daily': '0 0 * * *',
  '@midnight': '0 0 * * *',
  '@hourly': '0 * * * *',
};

/** Parses the five fields of crontab(5), or a shortcut such as `@daily`. Throws INVALID_ARGUMENT. */
export function parseCron(text: string): CronExpression {
  const shortcut = text.trim().toLowerCase();
  if (shortcut.startsWith('@') && !Object.hasOwn(SHORTCUTS, shortcut))
    throw invalid(`unknown shortcut ${text}: expected ${Object.keys(SHORTCUTS).join(', ')}`);
  const fields = (SHORTCUTS[shortcut] ?? text).trim().split(/\s+/);
  const [minute = '', hour = '', day = '', month = '', weekday = ''] = fields;
  if (fields.length !== 5 || weekday === '')
    throw invalid(
      'expected five fields (minute, hour, day of month, month, day of week), such as 0 3 * * *, or @daily',
    );
  const daysOfWeek = parseField(DAY_OF_WEEK, weekday).map((value) => value % 7);
  return {
    minutes: parseField(MINUTE, minute),
    hours: parseField(HOUR, hour),
    daysOfMonth: parseField(DAY_OF_MONTH, day),
    months: parseField(MONTH, month),
    daysOfWeek: [...new Set(daysOfWeek)].sort((a, b) => a - b),
    eitherDay: !day.startsWith('*') && !weekday.startsWith('*'),
  };
}

function parseField(field: Field, text: string): number[] {
  const values = new Set(text.split(',').flatMap((item) => parseItem(field, item)));
  return [...values].sort((a, b) => a - b);
}

/** Parses a value, a range or `*`, with or without a step. `5/10` means every tenth value from 5 on. */
function parseItem(field: Field, text: string): number[] {
  const [, range = '', step] = /^([^/]+)(?:\/(\d+))?$/.exec(text) ?? [];
  if (range === '' || step?.match(/^0+$/)) throw wrongValue(field, text);
  const [first = field.min, last] = rangeOf(field, range, step !== undefined);
  const values: number[] = [];
  for (let value = first; value <= last; value += Number(step ?? 1)) values.push(value);
  return values;
}

function rangeOf(field: Field, text: string, hasStep: boolean): [first: number, last: number] {
  // Open ranges end on Saturday: if they ended at 7, a range such as `1/2` would also match Sunday.
  const max = field === DAY_OF_WEEK ? 6 : field.max;
  if (text === '*') return [field.min, max];
  const [from = '', to, ...rest] = text.split('-');
  const first = parseValue(field, from);
  if (to === undefined) return [first, hasStep ? Math.max(first, max) : first];
  const last = parseValue(field, to);
  // Allows SAT-SUN: as the end of a range, Sunday is the seventh day.
  const end = field === DAY_OF_WEEK && last === 0 && first > 0 ? 7 : last;
  if (rest.length > 0 || end < first) throw wrongValue(field, text);
  return [first, end];
}

function parseValue(field: Field, text: string): number {
  const named = field.names?.indexOf(text.toUpperCase()) ?? -1;
  const value = named >= 0 ? field.min + named : /^\d{1,2}$/.test(text) ? Number(text) : Number.NaN;
  if (value >= field.min && value <= field.max) return value;
  throw wrongValue(field, text);
}

function wrongValue({ name, min, max, names }: Field, text: string): ShoalError {
  const orNames = names === undefined ? '' : ` or ${names[0]} to ${names.at(-1)}`;
  return invalid(
    `${name} ${JSON.stringify(text)}: expected ${min} to ${max}${orNames}, ranges (a-b), steps (*/n) and lists (a,b)`,
  );
}
