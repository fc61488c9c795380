/** One progress message of a transfer, as Docker clients show it. */
export interface Progress {
  /**
   * The layer or tag that the message is about; the client updates one line for each id. A message without id gets a
   * line of its own.
   */
  readonly id?: string;
  readonly status: string;
  /** Bytes transferred so far, for a progress bar. */
  readonly current?: number;
  readonly total?: number;
  /** The error of a failed attempt that will be retried. */
  readonly failure?: string;
  /** Data for programs, which Docker's client does not print. */
  readonly aux?: unknown;
}

/** Status prefix of a warning. Clients must show warnings even if they hide other progress messages. */
export const WARNING = 'WARNING: ';

export type ProgressSink = (progress: Progress) => void;

/** Discards all progress messages. */
export const noProgress: ProgressSink = () => undefined;
