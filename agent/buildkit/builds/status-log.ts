import type { Clock } from '#proto/base/clock.ts';
import type { BuildInput } from '#proto/rpc/h2/buildkit-codec.ts';

export type StatusUpdate = BuildInput<'Status'>;

/** Updates sent in one message. */
const BATCH_MAX = 1000;
/** Time for which updates are collected, so that a short build sends a few messages instead of dozens. */
const COLLECT_MS = 20;
/** Limit on the output that is kept and sent for one instruction, as in BuildKit. */
const LOG_BYTES_MAX = 2 * 1024 * 1024;
const CLIPPED = '[output clipped, log limit 2MiB reached]\n';

/** The status updates of a build, in order. A reader that begins late gets all of them. */
export class StatusLog {
  readonly #updates: StatusUpdate[] = [];
  readonly #logBytes = new Map<string, number>();
  #isEnded = false;
  /** Bytes of output. */
  bytes = 0;
  readonly #clock: Pick<Clock, 'timer'>;
  #changed = Promise.withResolvers<void>();
  /** Cancels the next notification of the readers. */
  #cancelNotification: (() => void) | undefined;

  constructor({ clock }: { readonly clock: Pick<Clock, 'timer'> }) {
    this.#clock = clock;
  }

  add(update: StatusUpdate): void {
    if (this.#isEnded) return;
    this.#updates.push(update);
    this.#cancelNotification ??= this.#clock.timer(COLLECT_MS, () => this.#notify());
  }

  /** Adds output of an instruction. Output beyond the limit of an instruction is dropped. */
  print(vertex: string, stream: 1 | 2, text: string, timestamp: BuildInput<'Timestamp'>): void {
    const before = this.#logBytes.get(vertex) ?? 0;
    if (before >= LOG_BYTES_MAX) return;
    const msg = Buffer.from(text);
    const after = before + msg.length;
    this.#logBytes.set(vertex, after);
    this.bytes += msg.length;
    const data = after < LOG_BYTES_MAX ? msg : Buffer.concat([msg, Buffer.from(CLIPPED)]);
    this.add({ logs: [{ vertex, timestamp, stream, msg: data }] });
  }

  /** Lets readers end when they have read everything. */
  end(): void {
    this.#isEnded = true;
    this.#notify();
  }

  #notify(): void {
    this.#cancelNotification?.();
    this.#cancelNotification = undefined;
    const { resolve } = this.#changed;
    this.#changed = Promise.withResolvers();
    resolve();
  }

  /** Yields all updates, also future ones, until the log ends or the reader leaves. */
  async *read(signal: AbortSignal): AsyncGenerator<StatusUpdate> {
    const left = Promise.withResolvers<void>();
    signal.addEventListener('abort', () => left.resolve(), { once: true });
    for (let at = 0; !signal.aborted;) {
      const batch = this.#updates.slice(at, at + BATCH_MAX);
      at += batch.length;
      if (batch.length > 0) yield merged(batch);
      else if (this.#isEnded) return;
      else await Promise.race([this.#changed.promise, left.promise]);
    }
  }

  /** Returns the last state of each vertex. */
  vertexes(): NonNullable<StatusUpdate['vertexes']>[number][] {
    const all = this.#updates.flatMap(({ vertexes }) => vertexes ?? []);
    return [...new Map(all.map((vertex) => [vertex.digest, vertex])).values()];
  }
}

function merged(updates: readonly StatusUpdate[]): StatusUpdate {
  return {
    vertexes: updates.flatMap(({ vertexes }) => vertexes ?? []),
    statuses: updates.flatMap(({ statuses }) => statuses ?? []),
    logs: updates.flatMap(({ logs }) => logs ?? []),
    warnings: updates.flatMap(({ warnings }) => warnings ?? []),
  };
}
