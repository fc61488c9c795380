import { parseByteSize } from '../../base/bytes.ts';
import { parseDuration } from '../../base/duration.ts';
import type { LabelMap } from '../specs.ts';
import { fullNamesOf } from '../stacks.ts';

/** The values that a setting can have. */
export interface ValueType<T> {
  /** Completes "expected …" in errors, and describes the values in the manual. */
  readonly expected: string;
  /** Returns undefined for an invalid text, and never throws. `labels` are all labels of the object. */
  readonly parse: (text: string, labels?: LabelMap) => T | undefined;
  /** For long lists: returns the entry that makes a text invalid, if one does. */
  readonly wrongPart?: (text: string) => string | undefined;
}

export function oneOf<const T extends string>(...choices: T[]): ValueType<T> & { readonly choices: T[] } {
  return { choices, expected: choices.join(' or '), parse: (text) => choices.find((each) => each === text) };
}

export function someOf<const T extends string>(...choices: T[]): ValueType<readonly T[]> {
  return {
    expected: `${choices.join(' or ')}, or several separated by commas`,
    parse(text) {
      const chosen = text.split(',').map((item) => oneOf(...choices).parse(item.trim()));
      return chosen.every((item) => item !== undefined) ? chosen : undefined;
    },
  };
}

/** Accepts any text; the module that uses the setting validates it. */
export function plainText(expected: string): ValueType<string> {
  return { expected, parse: (text) => text };
}

export const BOOLEAN: ValueType<boolean> = {
  expected: 'true or false',
  parse(text) {
    if (/^(true|yes|on|1)$/i.test(text)) return true;
    return /^(false|no|off|0)$/i.test(text) ? false : undefined;
  },
};

/** A Go duration, in whole milliseconds. */
export function duration(min: string, max: string, example: string): ValueType<number> {
  const [minMs = 0, maxMs = 0] = [min, max].map(parseDuration);
  return {
    expected: `a duration from ${min} to ${max}, such as ${example}`,
    parse(text) {
      const ms = parseDuration(text);
      return ms !== undefined && ms >= minMs && ms <= maxMs ? Math.round(ms) : undefined;
    },
  };
}

/** Also accepts `never`, which reads as false. */
export function orNever(type: ValueType<number>): ValueType<number | false> {
  return { expected: `${type.expected}, or never`, parse: (text) => text !== 'never' && type.parse(text) };
}

/** A decimal number from 1 to `max` that is followed by `unit`. Without a unit it must be whole. */
export function amount(what: string, max: number, unit = ''): ValueType<number> {
  return {
    expected: `${what} from 1${unit} to ${max}${unit}`,
    parse(text) {
      const [, digits, rest] = /^(\d+(?:\.\d+)?)(\D*)$/.exec(text) ?? [];
      const value = Number(digits);
      const hasForm = rest === unit && (unit !== '' || Number.isInteger(value));
      return hasForm && value >= 1 && value <= max ? value : undefined;
    },
  };
}

/** Bytes per second. rsync limits its rate in steps of 1 KiB. */
export const BYTE_RATE: ValueType<number> = {
  expected: 'bytes per second from 1K, such as 50M',
  parse(text) {
    const bytes = parseByteSize(text.replace(/\/s$/, ''));
    return bytes !== undefined && bytes >= 1_024 && Number.isSafeInteger(bytes) ? bytes : undefined;
  },
};

/** Returns the number of chosen tasks, given the number of all tasks. */
export type TaskShare = (tasks: number) => number;

export const TASK_SHARE: ValueType<TaskShare> = {
  expected: 'a number of tasks, such as 1, or a share from 1% to 99%',
  parse(text) {
    const number = Number.parseInt(text, 10);
    if (/^[1-9]\d?%$/.test(text)) return (tasks) => Math.ceil((tasks * number) / 100);
    return /^[1-9]\d{0,5}$/.test(text) ? () => number : undefined;
  },
};

/** A fraction above 0 and below 1. */
export const CONNECTION_SHARE: ValueType<number> = {
  expected: 'a share of connections from 0.1% to 99%, such as 5%',
  parse(text) {
    const percent = Number(/^(\d\d?(?:\.\d)?)%$/.exec(text)?.[1]);
    return percent > 0 && percent <= 99 ? percent / 100 : undefined;
  },
};

/** A whole number from 0 to 100. */
export const REQUEST_PERCENT: ValueType<number> = {
  expected: 'a share of requests from 0% to 100%, such as 10%',
  parse: (text) => (/^(100|[1-9]?\d)%$/.test(text) ? Number.parseInt(text, 10) : undefined),
};

const SPARE_MS_DEFAULT = 300_000;
/** Minimum delay before a lost manager is replaced: a shorter outage may be just a reboot. */
const SPARE_MS_MIN = 30_000;

/**
 * Parses a delay to milliseconds, or to false if disabled. A bare number means seconds, so `1` is not read as true. An
 * empty value means true, which selects the default delay.
 */
export const SPARE_DELAY: ValueType<number | false> = {
  expected: 'true (5m), false, or a duration or number of seconds, such as 10m; less than 30s counts as 30s',
  parse(text) {
    if (text === '') return SPARE_MS_DEFAULT;
    const ms = parseDuration(text) ?? Number(text) * 1_000;
    if (Number.isFinite(ms) && ms >= 0) return ms > 0 && Math.max(SPARE_MS_MIN, ms);
    const isSpare = BOOLEAN.parse(text);
    return isSpare && SPARE_MS_DEFAULT;
  },
};

/** Another service that a label names. */
interface ServiceReference {
  /** As the user wrote it. */
  readonly service: string;
  /** The names that `service` can have in the swarm, in order of preference. */
  readonly fullNames: readonly string[];
}

/** Maximum number of services that one label may name. Each of them slows down placement and task start. */
const REFERENCES_MAX = 20;

/** Services separated by commas. A name may be followed by `suffix`, whose first group is passed to `detailsOf`. */
function services<T>(
  examples: string,
  suffix: RegExp,
  detailsOf: (group: string | undefined) => T,
): ValueType<readonly (ServiceReference & T)[]> {
  const pattern = new RegExp(`^([a-zA-Z0-9][\\w.-]*)(?:${suffix.source})?$`, suffix.flags);
  return {
    expected: `1 to ${REFERENCES_MAX} services separated by commas, such as ${examples}`,
    parse(text, labels) {
      const items = text.split(',').flatMap((item) => item.trim() || []);
      const references = items.flatMap((item) => {
        const [, service, group] = pattern.exec(item) ?? [];
        return service ? [{ service, fullNames: fullNamesOf(service, labels), ...detailsOf(group) }] : [];
      });
      const isValid = references.length === items.length && items.length > 0;
      return isValid && items.length <= REFERENCES_MAX ? references : undefined;
    },
  };
}

/** A requirement that tasks run near those of another service, or apart from them. */
export interface Relation extends ServiceReference {
  readonly isApart: boolean;
  /** Nodes with the same value of this label, such as `node.labels.zone`, form one location. Undefined: each node does. */
  readonly label: string | undefined;
}

export function relations({ isApart }: Pick<Relation, 'isApart'>): ValueType<readonly Relation[]> {
  const nodeLabel = /@((?:node|engine)\.labels\.[^@]+)/i;
  return services('db or db@node.labels.zone', nodeLabel, (label) => ({ isApart, label }));
}

export const SERVICE_NAMES: ValueType<readonly ServiceReference[]> = services('db,cache', /(?!)/, () => ({}));

export interface Dependency extends ServiceReference {
  /** As in Compose files: `service_started`, `service_healthy` and `service_completed_successfully`. */
  readonly condition: 'started' | 'healthy' | 'completed';
}

export const DEPENDENCIES: ValueType<readonly Dependency[]> = services(
  'cache, cache:started, db:healthy or migrate:completed',
  /:(started|healthy|completed)/,
  (condition = 'started') => ({ condition: condition as Dependency['condition'] }),
);
