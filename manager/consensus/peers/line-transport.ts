import { type Message, MessageType } from 'raft-ts';
import type { Clock } from '#proto/base/clock.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { LineDialer, LineServer } from '#proto/rpc/line.ts';
import type { Peer } from '../log/membership.ts';
import { IncomingLine } from './incoming-line.ts';
import { PeerLine } from './peer-line.ts';
import { PeerReleases } from './peer-releases.ts';
import { sendSnapshot } from './snapshot-transfer.ts';
import { REMOVED_MESSAGE, type Transport, type TransportEvents } from './transport.ts';

/** Limit on peers that have announced their address but are not in this member's log yet. */
const STRANGERS_MAX = 32;

export interface LineTransportModules {
  readonly server: LineServer;
  readonly lines: LineDialer;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/** Sends Raft messages over lines (proto/rpc/line.ts): one line to and one from each other member, and one per snapshot. */
export class LineTransport implements Transport {
  readonly #self: Peer;
  readonly #events: TransportEvents;
  readonly #modules: LineTransportModules;
  #members = new Map<number, Peer>();
  /**
   * Addresses that peers announced when they connected. They override the log's addresses, and may be of peers not in the
   * log yet.
   */
  readonly #introduced = new Map<number, Peer>();
  readonly #outgoing = new Map<number, PeerLine>();
  readonly #incoming = new Map<number, IncomingLine>();
  readonly #snapshots = new Map<number, AbortController>();
  readonly #ending = new Set<Promise<void>>();
  readonly #releases = new PeerReleases();
  /** The members that get no messages because of their release. */
  readonly #refused = new Set<number>();
  #stopped = false;

  constructor(self: Peer, events: TransportEvents, modules: LineTransportModules) {
    this.#self = self;
    this.#events = events;
    this.#modules = modules;
    const incoming = {
      welcome: (sender: Peer, release: string, line: IncomingLine) => this.#welcome(sender, release, line),
      admitSnapshot: (from: number, line: IncomingLine) => this.#admitSnapshot(from, line),
      received: (messages: readonly Message[]) => {
        if (!this.#stopped) events.received(messages);
      },
      receiveSnapshot: (...wanted: Parameters<typeof events.receiveSnapshot>) =>
        events.receiveSnapshot(...wanted),
      ended: (sender: Peer, line: IncomingLine) => this.#lineEnded(sender, line),
    };
    modules.server.accept((line) => new IncomingLine(line, incoming));
  }

  send(message: Message): void {
    if (this.#stopped) return;
    if (this.#refused.has(message.to)) return this.#events.unreachable(message.to);
    if (message.type === MessageType.Snap) return this.#sendSnapshot(message);
    const line = this.#lineTo(message.to);
    if (line === undefined) this.#events.unreachable(message.to);
    else line.send(message);
  }

  setPeers(peers: readonly Peer[]): void {
    const removed = [...this.#members.keys()].filter((id) => !peers.some((peer) => peer.raftId === id));
    this.#members = new Map(
      peers.filter((peer) => peer.raftId !== this.#self.raftId).map((peer) => [peer.raftId, peer]),
    );
    for (const raftId of removed) this.#forget(raftId);
    for (const raftId of this.#members.keys()) this.#lineTo(raftId);
  }

  introduce(peer: Peer): void {
    if (peer.raftId === this.#self.raftId) return;
    this.#introduced.delete(peer.raftId);
    this.#introduced.set(peer.raftId, peer);
    const strangers = [...this.#introduced.keys()].filter((id) => !this.#members.has(id));
    for (const raftId of strangers.slice(0, -STRANGERS_MAX)) this.#forget(raftId);
    // A new member that has no log yet opens the connection itself. If it was removed meanwhile, no other member connects to
    // it, so it learns of its removal only by being refused.
    if (this.#members.size === 0) this.#lineTo(peer.raftId);
  }

  hears(raftId: number): boolean {
    return this.#incoming.has(raftId);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped = true;
    this.#modules.server.accept(undefined);
    for (const sending of this.#snapshots.values()) sending.abort(new Error('stopping'));
    for (const raftId of [...this.#outgoing.keys()]) this.#endLine(raftId);
    for (const line of this.#incoming.values()) line.end();
    await Promise.all(this.#ending);
  }

  /** Returns the line to a member. Opens a new one if the member's address has changed. */
  #lineTo(raftId: number): PeerLine | undefined {
    const peer = this.#peer(raftId);
    if (peer === undefined || this.#stopped) return undefined;
    const existing = this.#outgoing.get(raftId);
    if (existing?.peer.raftAddr === peer.raftAddr) return existing;
    this.#endLine(raftId);
    const line = new PeerLine(this.#self, peer, { ...this.#modules, events: this.#events });
    this.#outgoing.set(raftId, line);
    return line;
  }

  #peer(raftId: number): Peer | undefined {
    return this.#introduced.get(raftId) ?? this.#members.get(raftId);
  }

  #forget(raftId: number): void {
    this.#introduced.delete(raftId);
    this.#endLine(raftId);
    this.#snapshots.get(raftId)?.abort(new Error(REMOVED_MESSAGE));
    this.#incoming.get(raftId)?.refuse(new ShoalError('FORBIDDEN', REMOVED_MESSAGE));
  }

  setReleases(releases: ReadonlyMap<string, string>): void {
    this.#releases.setStored(releases);
    for (const [raftId, line] of this.#incoming) {
      const why = this.#releases.whyRefused(line.nodeId);
      if (why !== undefined) line.refuse(this.#refuse(raftId, why));
    }
  }

  #endLine(raftId: number): void {
    const line = this.#outgoing.get(raftId);
    if (line === undefined) return;
    this.#outgoing.delete(raftId);
    this.#track(line[Symbol.asyncDispose]());
  }

  #track(ending: Promise<void>): void {
    this.#ending.add(ending);
    void ending.finally(() => this.#ending.delete(ending));
  }

  #sendSnapshot(message: Message): void {
    const { to } = message;
    const peer = this.#peer(to);
    if (peer === undefined) return this.#events.snapshotSent(to, false);
    this.#snapshots.get(to)?.abort(new Error('replaced by a newer snapshot'));
    const sending = new AbortController();
    this.#snapshots.set(to, sending);
    const modules = { ...this.#modules, events: this.#events };
    const sent = sendSnapshot(peer.raftAddr, message, modules, sending.signal).then(
      () => this.#snapshotDone(to, sending, true),
      (error) => {
        this.#modules.log.warn('cannot send a snapshot', { raftId: to, err: error });
        this.#snapshotDone(to, sending, false);
      },
    );
    this.#track(sent);
  }

  #snapshotDone(to: number, sending: AbortController, ok: boolean): void {
    if (this.#snapshots.get(to) !== sending) return;
    this.#snapshots.delete(to);
    if (!this.#stopped) this.#events.snapshotSent(to, ok);
  }

  #welcome(sender: Peer, release: string, line: IncomingLine): void {
    this.#releases.announce(line.nodeId, release);
    this.#admit(sender, line);
    this.introduce(sender);
    this.#incoming.get(sender.raftId)?.end();
    this.#incoming.set(sender.raftId, line);
  }

  #lineEnded({ raftId }: Peer, line: IncomingLine): void {
    if (this.#incoming.get(raftId) !== line) return;
    this.#incoming.delete(raftId);
    if (!this.#stopped) this.#events.lineEnded(raftId);
  }

  #admit(sender: Peer, { nodeId }: IncomingLine): void {
    if (nodeId !== sender.nodeId) {
      const message = `the certificate of ${nodeId} does not belong to manager ${sender.nodeId}`;
      throw new ShoalError('UNAUTHENTICATED', message);
    }
    this.#events.admit(sender);
    const why = this.#releases.whyRefused(nodeId);
    if (why === undefined) return void this.#refused.delete(sender.raftId);
    throw this.#refuse(sender.raftId, why);
  }

  #refuse(raftId: number, why: string): ShoalError {
    if (!this.#refused.has(raftId))
      this.#modules.log.error('a manager is refused for its release', { reason: why });
    this.#refused.add(raftId);
    return refused(why);
  }

  #admitSnapshot(from: number, line: IncomingLine): void {
    const sender = this.#peer(from);
    if (sender === undefined)
      throw new ShoalError('UNAVAILABLE', `manager ${from} is not known here yet: try again`);
    this.#admit(sender, line);
  }
}
