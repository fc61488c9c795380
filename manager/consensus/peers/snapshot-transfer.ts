import type { Message } from 'raft-ts';
import { type BackoffOpts, backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { RaftFrame, RaftSnapshotChunk } from '#proto/gen/shoal.ts';
import type { EncodableMessage } from '#proto/rpc/codec.ts';
import type { Line, LineDialer } from '#proto/rpc/line.ts';
import type { IncomingSnapshot } from '../snapshots/received-snapshots.ts';
import { decodeSnapshotInfo, type SnapshotInfo } from '../snapshots/snapshot-info.ts';
import type { TransportEvents } from './transport.ts';
import { decodeFrame, encodeFrame, messageFromWire, messageToWire, refusalErrorIn } from './wire.ts';

const RETRY: BackoffOpts = { firstMs: 50, maxMs: 1_000 };
/** Attempts without progress before the transfer fails. Raft starts a new one when the receiver answers again. */
const FRUITLESS_TRIES_MAX = 5;

export interface SnapshotSendModules {
  readonly lines: LineDialer;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly events: Pick<TransportEvents, 'openSnapshot'>;
}

/**
 * Sends the snapshot that `message` announces. After a broken connection the transfer continues where the receiver
 * stopped. Rejects after too many failed attempts, or if the signal aborts.
 */
export async function sendSnapshot(
  raftAddr: string,
  message: Message,
  modules: SnapshotSendModules,
  signal: AbortSignal,
): Promise<void> {
  let offset = -1;
  for (let tries = 0; ; tries += 1) {
    try {
      using line = await SnapshotLine.open(modules.lines, raftAddr, signal);
      const nextOffset = await line.ask({ chunk: { message: messageToWire(message), offset: 0 } });
      if (nextOffset > offset) tries = 0;
      offset = nextOffset;
      await sendFrom(nextOffset, message, line, modules);
      return;
    } catch (error) {
      if (signal.aborted || tries >= FRUITLESS_TRIES_MAX) throw error;
      modules.log.debug('sending a snapshot was interrupted, retrying', { raftAddr, offset, err: error });
      await modules.clock.sleep(backoffMs(RETRY, tries, modules.random), signal);
    }
  }
}

/** Resolves once the receiver has the whole snapshot. */
async function sendFrom(
  from: number,
  message: Message,
  line: SnapshotLine,
  modules: SnapshotSendModules,
): Promise<void> {
  const reader = modules.events.openSnapshot(infoOf(message));
  try {
    let offset = from;
    for (let data: Uint8Array | undefined = reader.skip(from); data !== undefined; data = reader.next()) {
      await line.send({ chunk: { data, offset } });
      offset += data.length;
    }
    await line.ask({ chunk: { offset, last: true } });
  } finally {
    reader.close();
  }
}

/** The receiver's end of a line that carries one snapshot. */
export class SnapshotReceiver {
  readonly #admit: (from: number) => void;
  readonly #events: Pick<TransportEvents, 'receiveSnapshot'>;
  #receiving: { readonly message: Message; readonly intake: IncomingSnapshot } | undefined;

  /** `admit` throws if the sender is not allowed to send. */
  constructor(admit: (from: number) => void, events: Pick<TransportEvents, 'receiveSnapshot'>) {
    this.#admit = admit;
    this.#events = events;
  }

  /** Handles a chunk and returns the answer, if one is due. */
  take(chunk: RaftSnapshotChunk): EncodableMessage<RaftFrame> | undefined {
    const isFirst = this.#receiving === undefined;
    this.#receiving ??= this.#begin(chunk);
    const { intake, message } = this.#receiving;
    write(intake, chunk);
    if (chunk.last) intake.finish(message);
    return isFirst || chunk.last ? { ack: { nextOffset: intake.offset } } : undefined;
  }

  #begin(chunk: RaftSnapshotChunk): { message: Message; intake: IncomingSnapshot } {
    if (!chunk.message) throw invalid('the first chunk of a snapshot must announce it');
    const message = messageFromWire(chunk.message);
    this.#admit(message.from);
    return { message, intake: this.#events.receiveSnapshot(infoOf(message)) };
  }
}

function write(intake: IncomingSnapshot, chunk: RaftSnapshotChunk): void {
  if (chunk.data.length === 0 && !chunk.last) return;
  if (chunk.offset !== intake.offset) {
    const message = `the snapshot continues at byte ${intake.offset}, not ${chunk.offset}`;
    throw new ShoalError('OUT_OF_SEQUENCE', message);
  }
  if (chunk.data.length > 0) intake.write(chunk.data);
}

function infoOf(message: Message): SnapshotInfo {
  if (message.snapshot === undefined) throw invalid('the message announces no snapshot');
  return decodeSnapshotInfo(message.snapshot.data);
}

/** The sender waits while more than this is unsent. */
const UNSENT_BYTES_MAX = 1024 * 1024;

/** The sender's end of a line that carries one snapshot. */
class SnapshotLine implements Disposable {
  readonly #ended = Promise.withResolvers<never>();
  #line: Line | undefined;
  #drained: PromiseWithResolvers<void> | undefined;
  #answer: PromiseWithResolvers<number> | undefined;

  static async open(lines: LineDialer, addr: string, signal: AbortSignal): Promise<SnapshotLine> {
    const opened = new SnapshotLine();
    const events = {
      frame: (content: Uint8Array) => opened.#received(decodeFrame(content)),
      drained: () => opened.#drained?.resolve(),
      ended: (error = new ShoalError('UNAVAILABLE', 'the connection was lost')) =>
        opened.#ended.reject(error),
    };
    opened.#line = await lines.dial(addr, 'manager', events, signal);
    return opened;
  }

  private constructor() {
    this.#ended.promise.catch(() => undefined);
  }

  /**
   * Sends a frame and resolves with the number of snapshot bytes received so far. Rejects if the receiver refuses or
   * the connection breaks.
   */
  async ask(frame: EncodableMessage<RaftFrame>): Promise<number> {
    this.#answer = Promise.withResolvers<number>();
    await this.send(frame);
    return Promise.race([this.#answer.promise, this.#ended.promise]);
  }

  /** Resolves once more data can be sent. */
  async send(frame: EncodableMessage<RaftFrame>): Promise<void> {
    this.#line?.send(encodeFrame(frame));
    while ((this.#line?.unsentBytes ?? 0) > UNSENT_BYTES_MAX) {
      this.#drained = Promise.withResolvers<void>();
      await Promise.race([this.#drained.promise, this.#ended.promise]);
    }
  }

  [Symbol.dispose](): void {
    this.#line?.end();
  }

  #received(frame: RaftFrame): void {
    const failure = refusalErrorIn(frame);
    if (failure !== undefined) throw failure;
    this.#answer?.resolve(frame.ack?.nextOffset ?? 0);
  }
}
