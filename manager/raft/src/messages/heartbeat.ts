/*
 * Context of a heartbeat, echoed in the answer: the number of the broadcast and the leader's tick when it was sent. An
 * answer to broadcast n proves that the member still followed this leader after n was sent. This confirms all reads that
 * arrived before n and extends the lease, even if other messages are lost or late.
 */

export interface HeartbeatId {
  /** Number of the leader's broadcast, from 1. */
  readonly round: number;
  readonly tick: number;
}

const BYTES = 16;

/** Encodes the context of a heartbeat. */
export function encodeHeartbeat({ round, tick }: HeartbeatId): Uint8Array {
  const bytes = new Uint8Array(BYTES);
  const view = new DataView(bytes.buffer);
  view.setFloat64(0, round);
  view.setFloat64(8, tick);
  return bytes;
}

/** Returns undefined if the bytes are not a heartbeat context. */
export function decodeHeartbeat(bytes: Uint8Array | undefined): HeartbeatId | undefined {
  if (bytes?.length !== BYTES) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, BYTES);
  return { round: view.getFloat64(0), tick: view.getFloat64(8) };
}
