import type { Stored } from './objects.ts';

/** Memory that has lately been in use, as the leader has measured it. */
export interface MemoryEstimate extends Stored {
  /** The id of a service or of a node. */
  readonly id: string;
  /** For a service: what one of its tasks needs. For a node: what it uses beyond the reservations and estimates of tasks. */
  readonly bytes: number;
}
