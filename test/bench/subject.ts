import type { Peer, Programs } from './peers/peer.ts';

/** One row of a benchmark's table. */
export interface Figure {
  readonly name: string;
  /** Describes the measured value for the reader of the table. */
  readonly meaning: string;
  readonly unit: 'ms' | 'us' | 'kB' | 'MiB' | 'per s' | 'Mbit/s' | 'count' | '%';
  /** Goal for the ratio Shoal / peer: an upper limit, or a lower one for rates. */
  readonly goal?: number;
  /** Name of the peer, if it is not the benchmark's usual one. */
  readonly peer?: string;
}

/** One measured value of a figure. */
export interface Sample {
  readonly figure: string;
  readonly value: number;
}

/** Values of one figure, in the order of measurement. */
export interface FigureValues {
  readonly ours: number[];
  readonly theirs: number[];
}

/** One side of a comparison, Shoal or a peer; both run the same slices. */
export interface Subject {
  readonly name: string;
  /** Removes what an interrupted run left behind, then starts the subject. */
  start(signal: AbortSignal): Promise<void>;
  /** Stops everything that start() made, also after a failed start. Does nothing if nothing was started. */
  stop(): Promise<void>;
  /** Runs the slice once and returns its values. Leaves the subject unchanged. */
  measure(slice: string, signal: AbortSignal): Promise<readonly Sample[]>;
}

/** A benchmark: `export const bench: Bench` of a file in test/bench/benches. */
export interface Bench {
  readonly about: string;
  readonly peer: Peer;
  /** Another peer, which some of the figures name. */
  readonly secondPeer?: Peer;
  readonly figures: readonly Figure[];
  /** Slices of a run; Shoal and the peer alternate within each. */
  readonly slices: readonly string[];
  /** Slice that both sides run once without counting it. */
  readonly warmUp: string;
  /** Time limit for the start of a subject, if the usual 90 s are too short. */
  readonly startMsMax?: number;
  /** Time limit of a slice. */
  readonly sliceMsMax: number;
  readonly runs: number;
  /** Returns the benchmark of only these slices, if `--slice` can also name parts of a slice. */
  only?(slices: readonly string[]): Bench;
  /** Returns the text that replaces the usual table. */
  table?(figures: ReadonlyMap<string, FigureValues>): string;
  /** `second` has the programs of `secondPeer`. */
  subjects(
    programs: Programs,
    second?: Programs,
  ): Promise<{ readonly ours: Subject; readonly theirs: Subject }>;
}
