import type { IngressSettings } from '#proto/types/ingress/state.ts';

/** The sizes of HAProxy's buffers. It copies a whole one for each request that it may have to repeat. */
export interface Buffers {
  readonly bytes: number;
  /**
   * HAProxy reads this much into a buffer; the rest is for headers that routes and forward authentication add. It can respond
   * with 431 only to headers that it has read, and says 400 for longer ones.
   */
  readonly readBytesMax: number;
  /** For the first line and the headers of a request. */
  readonly headerBytesMax: number;
}

const KIB = 1_024;
const LARGE: Buffers = { bytes: 112 * KIB, readBytesMax: 104 * KIB, headerBytesMax: 64 * KIB };
const SMALL: Buffers = { bytes: 32 * KIB, readBytesMax: 28 * KIB, headerBytesMax: 24 * KIB };

export function buffersOf({ hasSmallBuffers }: Pick<IngressSettings, 'hasSmallBuffers'>): Buffers {
  return hasSmallBuffers ? SMALL : LARGE;
}
