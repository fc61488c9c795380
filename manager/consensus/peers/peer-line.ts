import type { Message } from 'raft-ts';
import { type BackoffOpts, backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { Line, LineDialer } from '#proto/rpc/line.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import type { Peer } from '../log/membership.ts';
import { encodeBatch } from './batch-frame.ts';
import { REMOVED_MESSAGE } from './transport.ts';
import { decodeFrame, encodeFrame, messageBytes, refusalErrorIn } from './wire.ts';

/**
 * Short at first, so that a restarted manager is connected quickly; long later, to limit the cost of one that stays
 * down.
 */
const RECONNECT: BackoffOpts = { firstMs: 10, maxMs: 1_000 };
/** A connection that lasted this long resets the backoff. */
const STABLE_LINE_MS = 1_000;
/** Limits of the queue: enough for all appends that Raft may have in flight to one member, plus its other messages. */
const WAITING_MESSAGES_MAX = 2 * LIMITS.raftInflightMessagesMax;
const WAITING_BYTES_MAX = LIMITS.raftInflightBytesMax + 2 * LIMITS.raftMessageBytesMax;
/** While the line buffers this many bytes, further messages stay in the queue, where the queue's limits apply to them. */
const UNSENT_BYTES_MAX = 1024 * 1024;

export interface PeerLineModules {
  readonly lines: LineDialer;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly events: { unreachable(raftId: number): void; removed(): void };
}

/**
 * The connection on which this member sends to one other member. Opened at once and again whenever it breaks, until
 * disposed.
 */
export class PeerLine implements AsyncDisposable {
  readonly peer: Peer;
  readonly #self: Peer;
  readonly #modules: PeerLineModules;
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;
  #line: Line | undefined;
  #waiting: Message[] = [];
  #waitingBytes = 0;
  #scheduled = false;
  /** Disconnected and waiting to reconnect: messages are dropped, because they would arrive too late. */
  #down = false;

  constructor(self: Peer, peer: Peer, modules: PeerLineModules) {
    this.peer = peer;
    this.#self = self;
    this.#modules = modules;
    this.#running = this.#run();
  }

  /** Queues a message. All messages of one turn of the event loop are sent as one batch. */
  send(message: Message): void {
    const bytes = messageBytes(message);
    const full =
      this.#waiting.length >= WAITING_MESSAGES_MAX || this.#waitingBytes + bytes > WAITING_BYTES_MAX;
    if (this.#down || full) return this.#modules.events.unreachable(this.peer.raftId);
    this.#waiting.push(message);
    this.#waitingBytes += bytes;
    if (this.#scheduled) return;
    this.#scheduled = true;
    queueMicrotask(() => {
      this.#scheduled = false;
      this.#flush();
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort(new Error('stopping'));
    await this.#running;
  }

  async #run(): Promise<void> {
    const { clock, random } = this.#modules;
    const { signal } = this.#stopping;
    for (let attempt = 0; !signal.aborted; attempt += 1) {
      const openedAtMs = clock.monotonicMs();
      await this.#runLine(signal);
      if (signal.aborted) return;
      if (clock.monotonicMs() - openedAtMs > STABLE_LINE_MS) attempt = 0;
      this.#drop();
      await clock.sleep(backoffMs(RECONNECT, attempt, random), signal).catch(() => undefined);
      this.#down = false;
    }
  }

  /** Runs one connection from opening to its end. */
  async #runLine(signal: AbortSignal): Promise<void> {
    const { lines, log } = this.#modules;
    const { raftId, raftAddr } = this.peer;
    const broken = Promise.withResolvers<Error | undefined>();
    const events = {
      frame: (content: Uint8Array) => this.#refused(content),
      drained: () => this.#flush(),
      ended: broken.resolve,
    };
    try {
      this.#line = await lines.dial(raftAddr, 'manager', events, signal);
      this.#line.send(encodeFrame({ batch: { sender: this.#self, release: SHOAL_VERSION } }));
      this.#flush();
      log.debug('connection to a manager ended', { raftId, raftAddr, err: await broken.promise });
    } catch (error) {
      log.debug('cannot connect to a manager', { raftId, raftAddr, why: messageOf(error) });
    } finally {
      this.#line = undefined;
    }
  }

  /** The receiver sends nothing on this line except a refusal. */
  #refused(content: Uint8Array): void {
    const refusal = refusalErrorIn(decodeFrame(content));
    if (refusal?.message === REMOVED_MESSAGE) this.#modules.events.removed();
    throw refusal ?? new Error('unexpected frame on a Raft connection');
  }

  #drop(): void {
    this.#down = true;
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#modules.events.unreachable(this.peer.raftId);
  }

  #flush(): void {
    while (this.#line !== undefined && this.#waiting.length > 0 && this.#line.unsentBytes < UNSENT_BYTES_MAX)
      this.#line.send(encodeBatch(this.#take()));
  }

  /** Takes as many queued messages as fit one frame. */
  #take(): Message[] {
    let bytes = 0;
    let count = 0;
    for (const message of this.#waiting) {
      bytes += messageBytes(message);
      if (count > 0 && bytes > LIMITS.raftMessageBytesMax) break;
      this.#waitingBytes -= messageBytes(message);
      count += 1;
    }
    return this.#waiting.splice(0, count);
  }
}
