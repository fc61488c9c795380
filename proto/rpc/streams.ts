import type { Readable, Writable } from 'node:stream';
import { messageOf, ShoalError } from '../base/errors.ts';

/** Returns the signal's reason as a ShoalError. */
export function abortReason(signal: AbortSignal): ShoalError {
  const { reason } = signal;
  if (reason instanceof ShoalError) return reason;
  return new ShoalError('CANCELLED', `the call was cancelled: ${messageOf(reason)}`, { cause: reason });
}

/** Settles as `promise`, or rejects if the signal aborts first. Removes its listener in both cases. */
export async function untilAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  using wait = new AbortableWaits(signal);
  return await wait.for(promise);
}

/** Like `untilAborted` for a series of promises, with one abort listener: adding one costs more than a small message. */
class AbortableWaits implements Disposable {
  readonly #signal: AbortSignal;
  #reject: ((reason: ShoalError) => void) | undefined;
  readonly #onAbort = (): void => this.#reject?.(abortReason(this.#signal));

  constructor(signal: AbortSignal) {
    this.#signal = signal;
    signal.addEventListener('abort', this.#onAbort, { once: true });
  }

  for<T>(promise: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#reject = reject;
      // Handles a rejection even if the signal has aborted already: an unhandled one would end the process.
      promise.then(resolve, reject);
      if (this.#signal.aborted) this.#onAbort();
    });
  }

  [Symbol.dispose](): void {
    this.#signal.removeEventListener('abort', this.#onAbort);
  }
}

/**
 * Sends all messages with flow control, until they end or the signal aborts; then calls `return` on their iterator. That
 * does not interrupt an iterator that is waiting, so it must watch the signal itself.
 */
export async function sendAll<T>(
  messages: AsyncIterable<T>,
  stream: Writable,
  encode: (message: T) => Buffer,
  signal: AbortSignal,
): Promise<void> {
  const source = messages[Symbol.asyncIterator]();
  using wait = new AbortableWaits(signal);
  try {
    for (;;) {
      const next = await wait.for(source.next());
      if (next.done) return;
      if (!stream.write(encode(next.value))) await wait.for(drained(stream));
    }
  } catch (error) {
    void source.return?.().catch(() => undefined);
    throw error;
  }
}

function drained(stream: Writable): Promise<void> {
  return new Promise((resolve) => stream.once('drain', resolve));
}

/**
 * Yields the messages of a stream with flow control. Ends when the peer has sent all, throws if the signal aborts. Does
 * not close the stream, because its other direction may still be in use.
 */
export async function* receivedMessages<T>(
  stream: Readable,
  decode: (bytes: Buffer) => T,
  signal: AbortSignal,
): AsyncGenerator<T, void, undefined> {
  const messages = stream.iterator({ destroyOnReturn: false });
  using wait = new AbortableWaits(signal);
  for (;;) {
    const next = await wait.for(messages.next() as Promise<IteratorResult<Buffer>>);
    if (next.done) return;
    yield decode(next.value);
  }
}
