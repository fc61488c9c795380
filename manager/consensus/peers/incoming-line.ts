import type { Message } from 'raft-ts';
import { invalid } from '#proto/base/errors.ts';
import type { RaftBatch, RaftFrame } from '#proto/gen/shoal.ts';
import type { Line, LineEvents } from '#proto/rpc/line.ts';
import type { Peer } from '../log/membership.ts';
import { peerFromWire } from '../log/membership.ts';
import { SnapshotReceiver } from './snapshot-transfer.ts';
import type { TransportEvents } from './transport.ts';
import { decodeFrame, encodeFrame, messageFromWire, refusalFrame } from './wire.ts';

export interface IncomingModules {
  /** Admits the sender of the first batch on a line. Throws if it may not connect. */
  readonly welcome: (sender: Peer, release: string, line: IncomingLine) => void;
  /** Throws if member `from` may not send a snapshot over this line. */
  readonly admitSnapshot: (from: number, line: IncomingLine) => void;
  readonly received: (messages: readonly Message[]) => void;
  readonly receiveSnapshot: TransportEvents['receiveSnapshot'];
  readonly ended: (sender: Peer, line: IncomingLine) => void;
}

/** A line opened by another member. It carries either Raft messages or one snapshot. */
export class IncomingLine implements LineEvents {
  readonly #line: Line;
  readonly #modules: IncomingModules;
  readonly #snapshot: SnapshotReceiver;
  #sender: Peer | undefined;
  #refused = false;

  constructor(line: Line, modules: IncomingModules) {
    this.#line = line;
    this.#modules = modules;
    this.#snapshot = new SnapshotReceiver((from) => modules.admitSnapshot(from, this), modules);
  }

  /** Node id in the peer's certificate. */
  get nodeId(): string {
    return this.#line.peer.nodeId;
  }

  frame(content: Uint8Array): void {
    if (this.#refused) return;
    try {
      this.#take(decodeFrame(content));
    } catch (error) {
      this.refuse(error);
    }
  }

  ended(): void {
    if (this.#sender !== undefined) this.#modules.ended(this.#sender, this);
  }

  /** Sends the reason for the refusal and closes the line. */
  refuse(error: unknown): void {
    this.#refused = true;
    this.#line.send(encodeFrame(refusalFrame(error)));
    this.#line.end();
  }

  /** Closes the line without a reason. */
  end(): void {
    this.#refused = true;
    this.#line.end();
  }

  #take({ batch, chunk }: RaftFrame): void {
    if (batch) return this.#takeBatch(batch);
    const answer = chunk && this.#snapshot.take(chunk);
    if (answer) this.#line.send(encodeFrame(answer));
  }

  #takeBatch(batch: RaftBatch): void {
    const { raftId } = this.#sender ?? this.#welcome(batch);
    const messages = batch.messages.map(messageFromWire).filter((message) => message.from === raftId);
    if (messages.length > 0) this.#modules.received(messages);
  }

  #welcome(batch: RaftBatch): Peer {
    if (!batch.sender) throw invalid('the first batch on a Raft connection must name its sender');
    const sender = peerFromWire(batch.sender);
    this.#modules.welcome(sender, batch.release, this);
    this.#sender = sender;
    return sender;
  }
}
