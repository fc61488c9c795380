import type { Figure, Sample } from '../../subject.ts';

/** A slice of the benchmark `observe`. It starts what it needs, and removes that also after a failure. */
export interface Part {
  readonly slice: string;
  /** `bar` is the value to reach, in the figure's unit: an upper limit, or a lower one for rates. */
  readonly figures: readonly (Pick<Figure, 'name' | 'meaning' | 'unit'> & { readonly bar?: number })[];
  measure(signal: AbortSignal): Promise<readonly Sample[]>;
}
