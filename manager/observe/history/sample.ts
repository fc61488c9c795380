/**
 * How each value of a sample is combined over time. Other managers and the database rely on the order: add only at the end.
 * `mean` is weighted by `seconds`, `latency` by `requests`.
 */
const COMBINED = {
  /** The time that was measured. */
  seconds: 'sum',
  tasks: 'mean',
  /** 1,000 are one core. */
  milliCpus: 'mean',
  milliCpusMax: 'max',
  memoryKib: 'mean',
  memoryKibMax: 'max',
  /** Per second. */
  receivedBytes: 'mean',
  sentBytes: 'mean',
  restarts: 'sum',
  requests: 'sum',
  errors: 'sum',
  latencyUs: 'latency',
  /** Percentiles cannot be combined: beyond a minute, this is the value of the slowest minute. */
  latencyP95Us: 'max',
  milliCpusTotal: 'max',
  memoryTotalKib: 'max',
  diskMib: 'max',
  diskTotalMib: 'max',
} as const;

export type Field = keyof typeof COMBINED;
export const FIELDS = Object.keys(COMBINED) as readonly Field[];

/** The load of a service or a node in some time. An absent value is unknown. */
export type Sample = { readonly [Name in Field]?: number | undefined };

export interface Subject {
  readonly kind: 'service' | 'node';
  readonly id: string;
  readonly name: string;
  /** The project's id; empty for a node. */
  readonly project: string;
}

export interface Entry {
  readonly subject: Subject;
  readonly sample: Sample;
}

const WAYS = FIELDS.map((field) => COMBINED[field]);
const [SECONDS, REQUESTS] = [FIELDS.indexOf('seconds'), FIELDS.indexOf('requests')];

/** The values of a sample in the order of FIELDS. */
export type Values = readonly (number | null | undefined)[];

/** Combines the samples of consecutive times into one. An unknown value does not count as zero. */
export class RollUp {
  readonly #totals = FIELDS.map(() => 0);
  readonly #weights = FIELDS.map(() => 0);

  add(sample: Sample): this {
    this.addValues(FIELDS.map((field) => sample[field]));
    return this;
  }

  /** For charts, which add thousands of rows: making a sample of each would double their time. */
  addValues(values: Values): void {
    const [totals, weights] = [this.#totals, this.#weights];
    for (let index = 0; index < WAYS.length; index++) {
      const value = values[index];
      if (typeof value !== 'number') continue;
      const way = WAYS[index];
      const total = totals[index] ?? 0;
      if (way === 'sum' || way === 'max') {
        totals[index] = way === 'sum' ? total + value : Math.max(total, value);
        weights[index] = 1;
      } else {
        const weight = values[way === 'mean' ? SECONDS : REQUESTS] ?? 0;
        totals[index] = total + value * weight;
        weights[index] = (weights[index] ?? 0) + weight;
      }
    }
  }

  sample(): Sample {
    return sampleOf(
      this.#weights.map((weight, index) => (weight ? (this.#totals[index] ?? 0) / weight : null)),
    );
  }
}

/** Returns whole numbers in the order of FIELDS, with null for an unknown value. */
export function valuesOf(sample: Sample): (number | null)[] {
  return FIELDS.map((field) => {
    const value = Math.round(sample[field] ?? Number.NaN);
    return Number.isSafeInteger(value) ? value : null;
  });
}

/** Reads the values of `valuesOf`, which begin at the index `from`. */
export function sampleOf(values: readonly unknown[], from = 0): Sample {
  const sample: { [Name in Field]?: number } = {};
  FIELDS.forEach((field, index) => {
    const value = values[from + index];
    if (typeof value === 'number' && value >= 0) sample[field] = value;
  });
  return sample;
}
