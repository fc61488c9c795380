/* The body of a logs response of the Engine API. */

const STREAMS = { stdout: 1, stderr: 2, error: 3 } as const;
const HEADER_BYTES = 8;
const LENGTH_AT = 4;

/** A line of output, or a part of one. */
export interface LogFrame {
  readonly stream: keyof typeof STREAMS;
  /** ASCII that precedes the data, such as its time. */
  readonly prefix?: string;
  readonly data: Uint8Array;
}

/**
 * Returns the frames in one buffer, because a write costs more than a line. If `multiplexed`, each keeps its own header: clients
 * take a frame for a line.
 */
export function joinFrames(frames: readonly LogFrame[], multiplexed: boolean): Buffer {
  let size = multiplexed ? frames.length * HEADER_BYTES : 0;
  for (const { prefix = '', data } of frames) size += prefix.length + data.length;
  const joined = Buffer.alloc(size);
  let at = 0;
  for (const { stream, prefix = '', data } of frames) {
    if (multiplexed) {
      joined[at] = STREAMS[stream];
      at = joined.writeUInt32BE(prefix.length + data.length, at + LENGTH_AT);
    }
    if (prefix !== '') at += joined.write(prefix, at, 'latin1');
    joined.set(data, at);
    at += data.length;
  }
  return joined;
}
