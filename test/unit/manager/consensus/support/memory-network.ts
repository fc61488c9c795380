import { type Message, MessageType } from 'raft-ts';
import type { Peer } from '#manager/consensus/log/membership.ts';
import type { StartTransport, Transport, TransportEvents } from '#manager/consensus/peers/transport.ts';
import { decodeSnapshotInfo } from '#manager/consensus/snapshots/snapshot-info.ts';
import type { Clock } from '#proto/base/clock.ts';

interface Station {
  readonly self: Peer;
  readonly events: TransportEvents;
  /** Addresses of the other members, from the log or as they announced them. */
  readonly peers: Map<number, Peer>;
  readonly introduced: Map<number, Peer>;
}

/** Delivers messages between members in one process after `delayMs`, unless a test isolates a member. */
export class MemoryNetwork {
  readonly #clock: Clock;
  readonly #stations = new Map<string, Station>();
  /** Isolated nodes, which neither send nor receive. */
  readonly #cutOff = new Set<string>();
  /** Number of pieces after which the transfer of a snapshot breaks. */
  snapshotPiecesMax = Number.POSITIVE_INFINITY;
  delayMs = 1;
  onSend: ((message: Message) => void) | undefined;
  snapshotsSent = 0;
  snapshotPieces = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  readonly start: StartTransport = async (self, events) => {
    const station = { self, events, peers: new Map(), introduced: new Map() };
    this.#stations.set(self.raftAddr, station);
    return this.#transport(station);
  };

  /** Messages to and from the member are lost silently. */
  cutOff(nodeId: string): void {
    this.#cutOff.add(nodeId);
  }

  heal(nodeId: string): void {
    this.#cutOff.delete(nodeId);
  }

  /** The process is killed: its connections break. */
  gone(self: Peer): void {
    if (!this.#stations.delete(self.raftAddr)) return;
    for (const { events, self: other } of this.#stations.values())
      if (!this.#cutOff.has(other.nodeId)) events.lineEnded(self.raftId);
  }

  #transport(station: Station): Transport {
    const { self, peers, introduced } = station;
    return {
      send: (message) => {
        const to = introduced.get(message.to) ?? peers.get(message.to);
        if (this.#stations.get(self.raftAddr) !== station || to === undefined) return;
        this.onSend?.(message);
        this.#clock.timer(this.delayMs, () => this.#deliver(station, to, message));
      },
      setPeers(members) {
        const removed = [...peers.keys()].filter((id) => !members.some((peer) => peer.raftId === id));
        peers.clear();
        for (const peer of members) peers.set(peer.raftId, peer);
        for (const raftId of removed) introduced.delete(raftId);
      },
      introduce: (peer) => void introduced.set(peer.raftId, peer),
      setReleases: () => undefined,
      hears: (raftId) => [...this.#stations.values()].some((other) => other.self.raftId === raftId),
      [Symbol.asyncDispose]: async () => {
        if (this.#stations.get(self.raftAddr) === station) this.gone(self);
      },
    };
  }

  #deliver(from: Station, peer: Peer, message: Message): void {
    const to = this.#stations.get(peer.raftAddr);
    const isCut = this.#cutOff.has(from.self.nodeId) || this.#cutOff.has(peer.nodeId);
    const isGone = to?.self.raftId !== message.to || this.#stations.get(from.self.raftAddr) !== from;
    if (isCut || isGone || to === undefined) return this.#lost(from, message);
    try {
      to.events.admit(from.self);
    } catch {
      return from.events.removed();
    }
    to.introduced.set(from.self.raftId, from.self);
    if (message.type !== MessageType.Snap) return to.events.received([message]);
    try {
      this.#sendSnapshot(from, to, message);
    } catch {
      from.events.snapshotSent(message.to, false);
    }
  }

  #lost(from: Station, message: Message): void {
    if (this.#stations.get(from.self.raftAddr) !== from) return;
    if (message.type === MessageType.Snap) from.events.snapshotSent(message.to, false);
    from.events.unreachable(message.to);
  }

  #sendSnapshot(from: Station, to: Station, message: Message): void {
    const info = decodeSnapshotInfo((message.snapshot as { data: Uint8Array }).data);
    const reader = from.events.openSnapshot(info);
    const intake = to.events.receiveSnapshot(info);
    const rest = reader.skip(intake.offset);
    if (rest.length > 0) intake.write(rest);
    let pieces = 0;
    for (let piece = reader.next(); piece !== undefined; piece = reader.next()) {
      if (pieces === this.snapshotPiecesMax) {
        reader.close();
        return from.events.snapshotSent(message.to, false);
      }
      intake.write(piece);
      pieces += 1;
      this.snapshotPieces += 1;
    }
    reader.close();
    this.snapshotsSent += 1;
    intake.finish(message);
    from.events.snapshotSent(message.to, true);
  }
}
