import { framesOf } from './frames.ts';

/** Copies a multiplexed stream to this process's output. Throws the daemon's reason if the stream has one. */
export async function copyFrames(chunks: AsyncIterable<Buffer>): Promise<void> {
  for await (const { stream, data } of framesOf(chunks)) {
    if (stream === 'error') throw new Error(data.toString().trim());
    await write(stream === 'stderr' ? process.stderr : process.stdout, data);
  }
}

/** Resolves when the data is written, so that a slow reader slows the copy down. A failure goes to the stream's listeners. */
export function write(stream: NodeJS.WriteStream, data: Buffer): Promise<void> {
  return new Promise((resolve) => void stream.write(data, () => resolve()));
}
