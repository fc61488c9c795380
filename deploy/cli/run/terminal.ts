import { createReadStream, fstatSync } from 'node:fs';
import type { Duplex, Readable } from 'node:stream';
import { copyFrames, write } from './copy-output.ts';
/* Joins the streams of this process to those of a command. */

/** Resolves at the end of the output. */
export async function converse(
  connection: Duplex,
  { Tty, interactive }: Readonly<Record<'Tty' | 'interactive', boolean>>,
): Promise<void> {
  const { stdin } = process;
  const isRaw = Tty && interactive;
  // Ctrl-C then is a byte, which the command's terminal turns into a signal.
  if (isRaw) stdin.setRawMode(true);
  try {
    if (interactive) inputStream().pipe(connection);
    if (!Tty) return await copyFrames(connection);
    for await (const data of connection as AsyncIterable<Buffer>) await write(process.stdout, data);
  } finally {
    if (isRaw) stdin.setRawMode(false);
  }
}

const FILE_PIECE_BYTES = 2 ** 20;

/** `process.stdin` reads a file in pieces of 64 KiB, and each read is a hand-over to another thread. */
function inputStream(): Readable {
  const { fd } = process.stdin;
  if (!fstatSync(fd).isFile()) return process.stdin;
  return createReadStream('', { fd, autoClose: false, highWaterMark: FILE_PIECE_BYTES });
}

/** Sends each new size of the terminal, one after the other, so that the last one stays. Returns a function that sends the present one. */
export function passSize(
  resize: (size: Readonly<Record<'h' | 'w', number>>) => Promise<unknown>,
): () => void {
  const { stdout } = process;
  let sent: Promise<unknown> = Promise.resolve();
  const send = (): void => {
    sent = sent
      .then(() => stdout.isTTY && resize({ h: stdout.rows, w: stdout.columns }))
      .catch(() => undefined);
  };
  stdout.on('resize', send);
  return send;
}
