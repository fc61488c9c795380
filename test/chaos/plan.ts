import { type Random, randomInt, seededRandom } from '#proto/base/random.ts';

export const MANAGERS: readonly string[] = ['m1', 'm2', 'm3'];
export const WORKERS: readonly string[] = ['w1', 'w2'];
export const NODES: readonly string[] = [...MANAGERS, ...WORKERS];

const HOUR_SECONDS = 3_600;
const CLOCK_OFFSETS_SECONDS = [-24, -2, 2, 24, 200 * 24].map((hours) => hours * HOUR_SECONDS);
/** A fault that lasts this long has raised its alert. A shorter one may raise it. */
export const ALERT_MS_MAX = 60_000;
/** Shorter and longer than the 15 seconds after which a silent node is down. */
const DURATIONS_MS = [1_000, 5_000, 12_000, 20_000, 35_000, ALERT_MS_MAX, ALERT_MS_MAX];
/** A negative delay begins the change before the fault. */
const CHANGE_DELAYS_MS = [-1_500, -300, 0, 1_000];

/** What a fault acts on. Each kind reads the fields that it needs. */
export interface Targets {
  /** All nodes, in random order. */
  readonly nodes: readonly string[];
  readonly clockOffsetSeconds: number;
  readonly roundTripMs: number;
}

/** One fault, and the change of the service that meets it. */
export interface Round<Kind extends string = string> {
  readonly kind: Kind;
  readonly targets: Targets;
  readonly durationMs: number;
  readonly change: 'new image' | 'restart' | 'scale';
  readonly changeDelayMs: number;
  /** The manager that gets the commands. */
  readonly operator: string;
}

/** Yields rounds without an end; the same for the same seed. Each kind comes once before any comes again. */
export function* roundsOf<Kind extends string>(seed: number, kinds: readonly Kind[]): Generator<Round<Kind>> {
  const random = seededRandom(seed);
  const pick = <T>(values: readonly T[]): T => values[randomInt(random, values.length)] as T;
  for (;;)
    for (const kind of shuffled(kinds, random))
      yield {
        kind,
        targets: {
          nodes: shuffled(NODES, random),
          clockOffsetSeconds: pick(CLOCK_OFFSETS_SECONDS),
          roundTripMs: pick([80, 200, 330]),
        },
        durationMs: pick(DURATIONS_MS),
        change: pick(['new image', 'new image', 'restart', 'scale']),
        changeDelayMs: pick(CHANGE_DELAYS_MS),
        operator: pick(MANAGERS),
      };
}

function shuffled<T>(values: readonly T[], random: Random): T[] {
  const ranked = values.map((value) => ({ value, rank: random.next() }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ value }) => value);
}
