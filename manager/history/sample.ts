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
  /** Empty for a node. */
  readonly project: string;
}

export interface Entry {
  readonly subject: Subject;
  readonly sample: Sample;
}

/** Combines the samples of consecutive times into one. An unknown value does not count as zero. */
export class RollUp {
  readonly #totals = FIELDS.map(() => 0);
  readonly #weights = FIELDS.map(() => 0);

  add(sample: Sample): this {
    FIELDS.forEach((field, index) => {
      const value = sample[field];
      if (value === undefined) return;
      const [how, total] = [COMBINED[field], this.#totals[index] ?? 0];
      const weight = how === 'mean' ? (sample.seconds ?? 0) : how === 'latency' ? (sample.requests ?? 0) : 1;
      this.#totals[index] = how === 'max' ? Math.max(total, value) : total + value * weight;
      this.#weights[index] = how === 'max' || how === 'sum' ? 1 : (this.#weights[index] ?? 0) + weight;
    });
    return this;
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
