import { finished, type Readable, type Writable } from 'node:stream';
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
 * not close the stream, because its other direction may still be in use. Node's own iterator destroys a stream at its first
 * `error` event, with which a server ends a call: if writes were pending, the caller would never get the status.
 */
export async function* receivedMessages<T>(
  stream: Readable,
  decode: (bytes: Buffer) => T,
  signal: AbortSignal,
): AsyncGenerator<T, void, undefined> {
  let wake = (): void => undefined;
  const end: { isReached: boolean; error?: Error | null | undefined } = { isReached: false };
  stream.on('readable', () => wake());
  finished(stream, { writable: false }, (error) => {
    end.isReached = true;
    end.error ??= error;
    wake();
  });
  using wait = new AbortableWaits(signal);
  for (;;) {
    if (signal.aborted) throw abortReason(signal);
    const bytes = stream.read() as Buffer | null;
    if (bytes !== null) yield decode(bytes);
    else if (end.error) throw end.error;
    else if (end.isReached) return;
    else await wait.for(new Promise<void>((resolve) => (wake = resolve)));
  }
}
