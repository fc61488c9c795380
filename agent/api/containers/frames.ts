/** Returns a piece of output with the 8-byte header that names its stream. */
export function streamFrame(stream: 'stdin' | 'stdout' | 'stderr', data: Uint8Array): Buffer {
  const framed = Buffer.allocUnsafe(8 + data.length);
  framed.writeUInt32BE(STREAMS[stream] * 2 ** 24, 0);
  framed.writeUInt32BE(data.length, 4);
  framed.set(data, 8);
  return framed;
}

const STREAMS = { stdin: 0, stdout: 1, stderr: 2 } as const;

const RAW_STREAM = 'application/vnd.docker.raw-stream';
const MULTIPLEXED_STREAM = 'application/vnd.docker.multiplexed-stream';
/** Since API 1.42, multiplexed streams have their own media type. */
const MULTIPLEXED_SINCE_MINOR = 42;

/** Returns the media type of an attach, exec or logs response. */
export function streamMediaType(tty: boolean, apiMinor: number): string {
  return tty || apiMinor < MULTIPLEXED_SINCE_MINOR ? RAW_STREAM : MULTIPLEXED_STREAM;
}
