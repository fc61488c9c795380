/* What the data must be, from what one client saw. This file imports nothing, so it cannot share a mistake with Shoal. */

const RULES = {
  kept: 'no write is lost without a destroyed disk, a node that vanished unannounced, or consent',
  moment: 'a restore with exit 0 gives one moment of production, in all volumes',
  promise: 'after "No problems", a loss ends as the labels promise, and every loss is reported',
  schema: 'after a deployment with exit 0 the schema fits the code, and no service runs on an older one',
  snapshot:
    'older data continues only after a decision or with a reported loss, and then from the newest copy',
  reachable: 'a database stays reachable while only a daemon hangs',
  'no-loss': 'while "no loss" is shown, a failover is possible, and keeps every confirmed write',
  drill: "a drill's data never passes for production's",
} as const;
type Rule = keyof typeof RULES;

/** A client on a busy machine waits less. A lease that ends, or a failover, takes longer. */
const SILENCE_MS_MAX = 20_000;

export class Violation extends Error {
  readonly rule: Rule;

  constructor(rule: Rule, found: string) {
    super(`${found}. The rule: ${RULES[rule]}`);
    this.rule = rule;
  }
}

/** The client sends one write at a time, with rising numbers. The application stores it in all its volumes. */
export interface Write {
  readonly number: number;
  readonly sentMs: number;
  readonly confirmedMs: number;
}

/** The numbers that the application has in each volume, in the order in which it stored them. */
export type Rows = Readonly<Record<string, readonly number[]>>;

export interface Span {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** The states of production during a span: `rows` at its end, or without some of the last ones. */
export interface Moment extends Span {
  readonly rows: Rows;
}

/** Leave for the data to go back to a moment, once, at some time of the span. */
export interface Rewind extends Span {
  readonly to: Moment;
  /** The rule that is broken if the data is different. */
  readonly rule: Rule;
}

export class Model {
  readonly #writes = new Map<number, Write>();
  /** Writes that a moment has caught between two volumes. */
  readonly #torn = new Set<number>();
  /** Writes that only the cluster of a drill has confirmed. */
  readonly #ofDrills = new Set<number>();
  #rows: Rows;

  /** `first` are the rows of init scripts and of the project's folders. */
  constructor(first: Rows) {
    this.#rows = first;
    for (const number of Object.values(first).flat()) {
      this.#writes.set(number, { number, sentMs: -Infinity, confirmedMs: -Infinity });
      this.#torn.add(number);
    }
  }

  confirm(write: Write): void {
    this.#writes.set(write.number, write);
    this.#rows = mapRows(this.#rows, (rows) => [...rows, write.number]);
  }

  confirmInDrill(number: number): void {
    this.#ofDrills.add(number);
  }

  /** Throws unless writes were confirmed all through the span. */
  checkReachable({ fromMs, untilMs }: Span): void {
    const confirmed = [...this.#writes.values()].map(({ confirmedMs }) => confirmedMs);
    const times = [fromMs, ...confirmed.filter((ms) => fromMs < ms && ms < untilMs), untilMs];
    const silenceMs = Math.max(...times.slice(1).map((ms, index) => ms - (times[index] as number)));
    if (silenceMs > SILENCE_MS_MAX)
      throw new Violation('reachable', `no write was confirmed for ${Math.round(silenceMs / 1_000)} s`);
  }

  /** Call it when no write of the span is under way, and before the next `check`. */
  momentOf(span: Span): Moment {
    const isSent = (number: number): boolean => this.#write(number).sentMs <= span.untilMs;
    return { ...span, rows: mapRows(this.#rows, (rows) => rows.filter(isSent)) };
  }

  /** Throws unless the rows are all confirmed ones, or what one of the rewinds leaves. Returns the writes that are gone. */
  check(read: Rows, rewinds: readonly Rewind[] = []): Write[] {
    const foreign = [...this.#ofDrills.intersection(new Set(Object.values(read).flat()))];
    if (foreign.length > 0) throw new Violation('drill', `production has the drill's ${rangesOf(foreign)}`);
    const found = this.#confirmedOf(read);
    const faults =
      rewinds.length > 0
        ? rewinds.map((rewind) => this.#faultAfter(rewind, found))
        : [differenceOf(this.#rows, found)];
    if (!faults.includes(undefined))
      throw new Violation(rewinds[0]?.rule ?? 'kept', faults.join('; or else '));
    const lost = Object.entries(this.#rows).flatMap(([volume, rows]) => without(rows, found[volume]));
    for (const number of unevenOf(found)) this.#torn.add(number);
    this.#rows = found;
    return [...new Set(lost)].map((number) => this.#write(number));
  }

  /** Throws unless the rows of another cluster, to which the client has not written, are of this moment. */
  checkCopy(read: Rows, to: Moment): void {
    const fault = this.#faultAfter(
      { to, rule: 'moment', fromMs: Infinity, untilMs: Infinity },
      this.#confirmedOf(read),
    );
    if (fault !== undefined) throw new Violation('moment', fault);
  }

  /** A write without a confirmation may or may not have been stored. */
  #confirmedOf(read: Rows): Rows {
    return mapRows(this.#rows, (_, volume) =>
      (read[volume] ?? []).filter((number) => this.#writes.has(number)),
    );
  }

  #faultAfter(rewind: Rewind, found: Rows): string | undefined {
    const expected = mapRows(found, (rows, volume) => this.#nearestTo(new Set(rows), volume, rewind));
    const uneven = without(unevenOf(found), [...this.#torn]);
    return (
      differenceOf(expected, found) ??
      (uneven.length > 1 ? `only some volumes have ${rangesOf(uneven)}` : undefined)
    );
  }

  /** Returns the permitted rows that are most like those found: a beginning of the moment, and an end of the later writes. */
  #nearestTo(found: ReadonlySet<number>, volume: string, { to, fromMs, untilMs }: Rewind): number[] {
    const old = to.rows[volume] ?? [];
    const later = (this.#rows[volume] ?? []).filter((number) => this.#write(number).confirmedMs >= fromMs);
    const lastLost = later.findLastIndex(
      (number) => !found.has(number) && this.#write(number).sentMs <= untilMs,
    );
    const end = later.slice(lastLost + 1);
    const earlier = without(old, end);
    const lastKept = earlier.findLastIndex(
      (number) => found.has(number) || this.#write(number).confirmedMs < to.fromMs,
    );
    return [...earlier.slice(0, lastKept + 1), ...end];
  }

  #write(number: number): Write {
    return this.#writes.get(number) as Write;
  }
}

/** Narrows a moment to its states that have these writes: what was set aside must have all that was dropped. */
export function withAll(moment: Moment, writes: readonly Write[]): Moment {
  return { ...moment, fromMs: Math.max(moment.fromMs, ...writes.map(({ confirmedMs }) => confirmedMs + 1)) };
}

/** Throws unless each lost write was under way during a reported span. */
export function checkReported(lost: readonly Write[], volume: string, spans: readonly Span[]): void {
  const hidden = lost.filter(
    ({ sentMs, confirmedMs }) =>
      !spans.some(({ fromMs, untilMs }) => fromMs <= confirmedMs && sentMs <= untilMs),
  );
  if (hidden.length > 0)
    throw new Violation(
      'promise',
      `no reported loss of ${volume} covers ${rangesOf(hidden.map(({ number }) => number))}`,
    );
}

export function checkSchema(schema: number, code: number): void {
  if (schema !== code) throw new Violation('schema', `version ${code} runs on schema ${schema}`);
}

/** `early` are the versions that have sent a request while the schema was older. */
export function checkWaited(early: readonly number[]): void {
  if (early.length > 0) throw new Violation('schema', `version ${early[0]} has run on an older schema`);
}

/** Returns a text such as `1..4 7`. */
export function rangesOf(numbers: readonly number[]): string {
  const words = numbers.map((number, index) => {
    if (numbers[index - 1] !== number - 1) return ` ${number}`;
    return numbers[index + 1] === number + 1 ? '' : `..${number}`;
  });
  return words.join('').trim() || 'nothing';
}

function differenceOf(expected: Rows, found: Rows): string | undefined {
  for (const [volume, rows] of Object.entries(expected)) {
    const stored = found[volume] ?? [];
    const missing = without(rows, stored);
    if (missing.length > 0) return `${volume} lacks ${rangesOf(missing)}`;
    if (stored.join() !== rows.join())
      return `${volume} has ${rangesOf(stored)} instead of ${rangesOf(rows)}`;
  }
  return undefined;
}

function unevenOf(rows: Rows): number[] {
  const volumes = Object.values(rows);
  return [...new Set(volumes.flatMap((each) => without(volumes.flat(), each)))];
}

function without(numbers: readonly number[], others: readonly number[] = []): number[] {
  const left = new Set(others);
  return numbers.filter((number) => !left.has(number));
}

function mapRows(rows: Rows, change: (rows: readonly number[], volume: string) => number[]): Rows {
  return Object.fromEntries(Object.entries(rows).map(([volume, each]) => [volume, change(each, volume)]));
}
