import type { TLSSocket } from 'node:tls';
import type { Clock } from '../base/clock.ts';
import { LIMITS } from '../base/limits.ts';
import type { NodeRole } from '../types/states.ts';
import { FrameReader, frameOf } from './frames.ts';
import type { PeerIdentity } from './types.ts';

/*
 * A line is an mTLS connection between two nodes that carries frames in order in both directions. Raft uses lines,
 * because a gRPC call per message would cost more than the message.
 */

/** One end of an open line. */
export interface Line {
  /** Identity of the peer, from its certificate. */
  readonly peer: PeerIdentity;
  /** Bytes that were sent but are still buffered in this process. */
  readonly unsentBytes: number;
  /** Sends a frame without waiting. Before sending much data, check `unsentBytes` and wait for `drained`. */
  send(content: Uint8Array): void;
  /** Closes the line after all sent frames are written, at the latest after END_GRACE_MS. */
  end(): void;
}

/** Events of a line. */
export interface LineEvents {
  /** A received frame, as a view of the read buffer. An exception closes the line. */
  frame(content: Buffer): void;
  /** All sent frames are passed to the kernel. */
  drained?(): void;
  /** The line is closed; called once. `error` is set if it failed. */
  ended(error?: Error): void;
}

export interface LineDialer {
  /**
   * Opens a line to host:port. Fails unless the peer has the expected role. Aborting the signal closes the line, also
   * later.
   */
  dial(addr: string, expect: NodeRole, events: LineEvents, signal: AbortSignal): Promise<Line>;
}

/** Accepts lines from other managers. */
export interface LineServer {
  /** Sets the handler for new lines. Without a handler they are closed. */
  accept(take: ((line: Line) => LineEvents) | undefined): void;
}

/**
 * Interval of keepalive frames (empty frames) sent by both ends. A line without any received data for several intervals
 * is closed.
 */
const BEAT_MS = 2_000;
const SILENT_BEATS_MAX = 4;
/** How long `end` waits for sent frames to be written. */
const END_GRACE_MS = 500;

/** A line on a connection whose peer has been verified. */
export class SocketLine implements Line {
  readonly peer: PeerIdentity;
  readonly #socket: TLSSocket;
  readonly #clock: Pick<Clock, 'timer'>;
  readonly #reader = new FrameReader(LIMITS.grpcMessageBytesMax);
  #events: LineEvents | undefined;
  #silentBeats = 0;
  #cancelBeat: () => void;
  #cancelEnd: (() => void) | undefined;

  constructor(peer: PeerIdentity, socket: TLSSocket, clock: Pick<Clock, 'timer'>) {
    this.peer = peer;
    this.#socket = socket;
    this.#clock = clock;
    this.#cancelBeat = clock.timer(BEAT_MS, () => this.#beat());
  }

  get unsentBytes(): number {
    return this.#socket.writableLength;
  }

  /** Starts the line. Call it once, in the same turn of the event loop as the constructor. */
  open(events: LineEvents): void {
    this.#events = events;
    this.#socket.setNoDelay(true);
    this.#socket.on('data', (chunk: Buffer) => this.#received(chunk));
    this.#socket.on('drain', () => this.#events?.drained?.());
    this.#socket.on('error', (error) => this.#ended(error));
    this.#socket.on('end', () => this.#ended());
    this.#socket.on('close', () => {
      this.#cancelEnd?.();
      this.#ended();
    });
  }

  send(content: Uint8Array): void {
    if (this.#events !== undefined && this.#socket.writable) this.#socket.write(frameOf(content));
  }

  end(): void {
    if (this.#socket.destroyed) return;
    this.#socket.end();
    this.#cancelEnd ??= this.#clock.timer(END_GRACE_MS, () => this.#socket.destroy());
  }

  /** Closes the line immediately. */
  destroy(error?: Error): void {
    this.#ended(error);
    this.#socket.destroy();
  }

  #received(chunk: Buffer): void {
    this.#silentBeats = 0;
    try {
      for (const content of this.#reader.push(chunk)) if (content.length > 0) this.#events?.frame(content);
    } catch (error) {
      this.destroy(error as Error);
    }
  }

  /**
   * Counts silent intervals instead of measuring time, so that a pause of this process does not close the line: data that
   * arrived during the pause is read before the next count.
   */
  #beat(): void {
    this.#silentBeats += 1;
    if (this.#silentBeats > SILENT_BEATS_MAX)
      return this.destroy(new Error('connection timed out: no data received'));
    this.send(NOTHING);
    this.#cancelBeat = this.#clock.timer(BEAT_MS, () => this.#beat());
  }

  #ended(error?: Error): void {
    const events = this.#events;
    if (events === undefined) return;
    this.#events = undefined;
    this.#cancelBeat();
    this.end();
    events.ended(error);
  }
}

const NOTHING = new Uint8Array();
