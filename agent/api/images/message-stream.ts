import { humanSize } from '#proto/base/bytes.ts';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import { type Reply, streamReply } from '#proto/http/types.ts';
import type { Progress } from '../../core/image/progress.ts';

/** Maximum number of queued messages; beyond it, `write` waits for the client to read. */
const WAITING_MAX = 256;
/** Progress is reported after each percent or after this many bytes, whichever is less. */
const BAR_BYTES = 512 * 1024;

/**
 * The JSON message stream of pulls, pushes and builds. A newer progress message replaces an unsent one of the same
 * layer; other messages are sent in order.
 */
export class MessageStream {
  readonly #waiting: { readonly key: string | undefined; readonly message: object }[] = [];
  readonly #bars = new Map<string, number>();
  #wake: () => void = () => undefined;
  #room = Promise.withResolvers<void>();
  #ended = false;
  /** True after the first message was written. */
  isOpen = false;
  onFirst: () => void = () => undefined;

  /** Adds a message. Resolves when the queue has room for more. */
  async write(message: object): Promise<void> {
    this.#put(undefined, message);
    if (this.#waiting.length > WAITING_MAX) await this.#room.promise;
  }

  /** Never blocks, because the queue holds at most one progress message per layer and status. */
  readonly progress = (progress: Progress): void => {
    const { id = '', status, current } = progress;
    if (current === undefined) return this.#put(undefined, messageOfProgress(progress));
    if (!this.#hasMoved(`${id} ${status}`, current, progress.total ?? 0)) return;
    this.#put(`${id} ${status}`, messageOfProgress(progress));
  };

  #hasMoved(key: string, current: number, total: number): boolean {
    const lastShown = this.#bars.get(key);
    const step = total > 0 ? Math.min(BAR_BYTES, total / 100) : BAR_BYTES;
    if (lastShown !== undefined && current !== total && current - lastShown < step) return false;
    this.#bars.set(key, current);
    return true;
  }

  #put(key: string | undefined, message: object): void {
    if (this.#ended) return;
    const at = key === undefined ? -1 : this.#waiting.findIndex((item) => item.key === key);
    if (at >= 0) this.#waiting[at] = { key, message };
    else this.#waiting.push({ key, message });
    if (!this.isOpen) {
      this.isOpen = true;
      this.onFirst();
    }
    this.#wake();
  }

  /** Ends the stream and releases waiting writers. */
  end(): void {
    this.#ended = true;
    this.#room.resolve();
    this.#wake();
  }

  /** Yields the messages as lines of JSON. */
  async *lines(): AsyncGenerator<string> {
    for (;;) {
      const item = this.#waiting.shift();
      if (item) {
        yield `${JSON.stringify(item.message)}\r\n`;
        continue;
      }
      if (this.#ended) return;
      this.#room.resolve();
      this.#room = Promise.withResolvers();
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }
}

/** Returns the message with which Docker reports a failure within a stream. */
function errorMessage(error: unknown): object {
  const message = messageOf(error);
  const exitCode = (error as { exitCode?: unknown }).exitCode;
  const code = typeof exitCode === 'number' ? { code: exitCode } : {};
  return { errorDetail: { ...code, message }, error: message };
}

/**
 * Answers a request with the messages of `work`. If `work` fails before its first message, the request fails; later
 * failures become the last message. With `alwaysOpens` the status is always 200 and every failure is a message. The
 * signal aborts `work` when the client disconnects.
 */
export async function streamMessages(
  clientGone: AbortSignal,
  work: (out: MessageStream, signal: AbortSignal) => Promise<void>,
  { alwaysOpens = false }: { readonly alwaysOpens?: boolean } = {},
): Promise<Reply> {
  const out = new MessageStream();
  const leaving = new AbortController();
  const signal = AbortSignal.any([clientGone, leaving.signal]);
  const opened = Promise.withResolvers<void>();
  out.onFirst = () => opened.resolve();
  // The client no longer reads, so writers must not wait for it.
  clientGone.addEventListener('abort', () => out.end(), { once: true });
  const done = work(out, signal).then(
    () => {
      out.end();
      opened.resolve();
    },
    async (error: unknown) => {
      if (!out.isOpen && !alwaysOpens) opened.reject(error);
      else await out.write(errorMessage(error));
      out.end();
    },
  );
  await opened.promise;
  return streamReply('application/json', linesUntilDone(out, done, leaving));
}

async function* linesUntilDone(
  out: MessageStream,
  done: Promise<void>,
  leaving: AbortController,
): AsyncGenerator<string> {
  try {
    yield* out.lines();
  } finally {
    leaving.abort(new ShoalError('CANCELLED', 'the client has gone away'));
    out.end();
    await done;
  }
}

function messageOfProgress({ id, status, current, total = 0, aux }: Progress): object {
  if (aux !== undefined) return { progressDetail: {}, aux };
  if (current !== undefined) {
    const progress = `${bar(current, total)}${size(current).padStart(8)}${total > 0 ? `/${size(total)}` : ''}`;
    return { status, progressDetail: { current, ...(total > 0 && { total }) }, progress, id };
  }
  if (id === undefined) return { status };
  return status.startsWith('Pulling from ') ? { status, id } : { status, progressDetail: {}, id };
}

const BAR_CHARS = 50;

function bar(current: number, total: number): string {
  if (total <= 0) return '';
  const filled = Math.floor((Math.min(current / total, 1) * 100) / 2);
  return `[${'='.repeat(filled)}>${' '.repeat(BAR_CHARS - filled)}] `;
}

/** Docker shows four significant digits here. */
function size(bytes: number): string {
  return humanSize(bytes, 4);
}
