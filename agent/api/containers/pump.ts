import type { Duplex } from 'node:stream';
import { invalid } from '#proto/base/errors.ts';
import { drained } from '#proto/base/wake.ts';
import { countStreamed, freeingBuffers } from '../../core/linux/memory.ts';

/** Writes the data and waits while the stream's buffer is full. Does nothing if the stream is closed. */
export async function writeTo(stream: Duplex, data: Uint8Array): Promise<void> {
  if (stream.destroyed || stream.writableEnded) return;
  if (!stream.write(data)) await drained(stream);
}

/** Like `writeTo` for a process's output, which its reader and its frame have each put into a new buffer. */
export async function writeOutput(client: Duplex, data: Uint8Array): Promise<void> {
  await writeTo(client, data);
  countStreamed(data.length, 2);
}

/** Receives a client's input. */
export interface InputSink {
  write(data: Uint8Array): Promise<void>;
  end(): Promise<void> | void;
}

/** Copies a client's input to the sink until the client ends its input, disconnects or types the detach keys. */
export async function pumpInput(
  client: Duplex,
  sink: InputSink,
  detachKeys: Buffer | undefined,
): Promise<'ended' | 'detached'> {
  const scanner = detachKeys === undefined ? undefined : new DetachScanner(detachKeys);
  try {
    for await (const chunk of freeingBuffers<Buffer>(client.iterator({ destroyOnReturn: false }))) {
      const { pass, detached } = scanner?.scan(chunk) ?? { pass: chunk, detached: false };
      if (pass.length > 0) await sink.write(pass);
      if (detached) return 'detached';
    }
  } catch {
    // A broken connection ends the input like a closed one.
  }
  await sink.end();
  return 'ended';
}

const DEFAULT = 'ctrl-p,ctrl-q';

/** Parses detach keys such as `ctrl-p,ctrl-q`, `a,b` or `ctrl-@`. Throws INVALID_ARGUMENT for any other text. */
export function parseDetachKeys(text: string | null | undefined): Buffer {
  const keys = (text || DEFAULT).split(',').map((key) => {
    if (key.length === 1) return key.charCodeAt(0);
    const letter = /^ctrl-([a-z@[\\\]^_])$/.exec(key)?.[1];
    if (letter === undefined)
      throw invalid(`Invalid detach keys (${text}) provided: unknown character: '${key}'`);
    return letter.toUpperCase().charCodeAt(0) - 64;
  });
  return Buffer.from(keys);
}

/** Searches a client's input for the detach keys. */
export class DetachScanner {
  readonly #keys: Buffer;
  #matched = 0;

  constructor(keys: Buffer) {
    this.#keys = keys;
  }

  /** Returns the input to pass on, and whether the detach keys are complete. */
  scan(input: Buffer): { pass: Buffer; detached: boolean } {
    const pass: number[] = [];
    for (const byte of input) {
      if (byte === this.#keys[this.#matched]) {
        this.#matched += 1;
        if (this.#matched === this.#keys.length) return { pass: Buffer.from(pass), detached: true };
        continue;
      }
      pass.push(...this.#keys.subarray(0, this.#matched));
      this.#matched = byte === this.#keys[0] ? 1 : 0;
      if (this.#matched === 0) pass.push(byte);
    }
    return { pass: Buffer.from(pass), detached: false };
  }
}
