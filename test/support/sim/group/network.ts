import { type Message, MessageType } from 'raft-ts';
import type { Peer } from '#manager/consensus/log/membership.ts';
import type { StartTransport, Transport, TransportEvents } from '#manager/consensus/peers/transport.ts';
import type { IncomingSnapshot } from '#manager/consensus/snapshots/received-snapshots.ts';
import { decodeSnapshotInfo } from '#manager/consensus/snapshots/snapshot-info.ts';
import { type Random, randomInt } from '#proto/base/random.ts';
import type { Owner, SimTime } from '../time.ts';

/** Longest delay until a broken connection is reported, if at all. */
const LINE_END_MS_MAX = 300;
const PIECE_BYTES_MAX = 600;
const RECONNECT_MS = 1_000;
/** Additional delay of a late message. */
const LATE_MS_MAX = 400;

/** Probabilities apply to each message. */
export interface NetworkOpts {
  readonly delayMsMin: number;
  readonly delayMsMax: number;
  lossChance: number;
  doubleChance: number;
  /** Probability of arriving late, and thus behind later messages. */
  lateChance: number;
  snapshotBreakChance: number;
}

export interface NetworkModules {
  readonly time: SimTime;
  readonly random: Random;
  /** Sees each message that a member sends. */
  readonly sent: (message: Message) => void;
}

interface Station {
  readonly self: Peer;
  readonly owner: Owner;
  readonly events: TransportEvents;
  /** Addresses of the other members, from the log or from their own introduction. */
  readonly peers: Map<number, Peer>;
  readonly introduced: Map<number, Peer>;
  /** Aborts for snapshots in transfer to this node. */
  readonly incoming: Set<(ok: boolean) => void>;
}

/**
 * Delivers messages between simulated managers, or loses, duplicates, delays and reorders them. Nodes are identified
 * by their raftAddr.
 */
export class SimNetwork {
  opts: NetworkOpts;
  readonly #modules: NetworkModules;
  readonly #stations = new Map<string, Station>();
  readonly #cut = new Set<string>();
  readonly #slowMs = new Map<string, number>();
  readonly #distanceMs = new Map<string, number>();
  /** Incremented by `forgetAll`: messages of an earlier number are lost. */
  #era = 0;
  snapshotsSent = 0;

  constructor(opts: NetworkOpts, modules: NetworkModules) {
    this.opts = opts;
    this.#modules = modules;
  }

  /** Returns the transport of a process. */
  starter(owner: Owner): StartTransport {
    return async (self, events) => {
      const station: Station = {
        ...{ self, owner, events },
        ...{ peers: new Map(), introduced: new Map(), incoming: new Set() },
      };
      this.#stations.set(self.raftAddr, station);
      this.#modules.time.after(1, () => this.#openLines(station), owner);
      return this.#transport(station);
    };
  }

  /** Loses messages silently in one direction. */
  cut(from: string, to: string): void {
    this.#cut.add(`${from} ${to}`);
    const [a, b] = [this.#stations.get(from), this.#stations.get(to)];
    if (a === undefined || b === undefined || this.#modules.random.next() < 0.5) return;
    this.#endLine(a, b);
    this.#endLine(b, a);
  }

  /** Whether messages from one address to another are lost. */
  isCut(from: string, to: string): boolean {
    return this.#cut.has(`${from} ${to}`);
  }

  slow(from: string, to: string, ms: number): void {
    this.#slowMs.set(`${from} ${to}`, ms);
  }

  /** Moves a machine away: everything that it sends or receives takes `ms` longer. */
  moveAway(machine: string, ms: number): void {
    this.#distanceMs.set(machine, ms);
  }

  /** Returns the time that the distance between two machines adds in each direction. */
  distanceMs(from: string, to: string): number {
    return from === to ? 0 : (this.#distanceMs.get(from) ?? 0) + (this.#distanceMs.get(to) ?? 0);
  }

  heal(): void {
    this.#distanceMs.clear();
    this.#cut.clear();
    this.#slowMs.clear();
  }

  /** Breaks the connection between two nodes. */
  breakLine(from: string, to: string): void {
    const [a, b] = [this.#stations.get(from), this.#stations.get(to)];
    if (a !== undefined && b !== undefined) this.#endLine(a, b);
  }

  /** Delivers a message that no member sent. */
  tell(raftAddr: string, message: Message): void {
    const station = this.#stations.get(raftAddr);
    if (station !== undefined)
      this.#modules.time.after(0, () => station.events.received([message]), station.owner);
  }

  /** Loses all messages in transit. */
  forgetAll(): void {
    this.#era += 1;
  }

  /** Removes a process; its machine may close the connections. */
  gone(raftAddr: string, tells: boolean): void {
    const station = this.#stations.get(raftAddr);
    if (station === undefined) return;
    this.#stations.delete(raftAddr);
    for (const end of station.incoming) end(false);
    if (!tells) return;
    for (const other of this.#stations.values())
      if (!this.#isCut(station, other)) this.#endLine(station, other, 2);
  }

  #endLine(from: Station, to: Station, withinMs = LINE_END_MS_MAX): void {
    const { time, random } = this.#modules;
    time.after(random.next() ** 2 * withinMs, () => to.events.lineEnded(from.self.raftId), to.owner);
  }

  #transport(station: Station): Transport {
    const { self, peers, introduced } = station;
    const tellRemoved = (removed: readonly number[]): void => {
      for (const other of this.#stations.values())
        if (removed.includes(other.self.raftId)) this.#speakLater(other, self, 1);
    };
    return {
      send: (message) => this.#send(station, message),
      setPeers(members) {
        const removed = [...peers.keys()].filter((id) => !members.some((peer) => peer.raftId === id));
        peers.clear();
        for (const peer of members) peers.set(peer.raftId, peer);
        for (const raftId of removed) introduced.delete(raftId);
        tellRemoved(removed);
      },
      introduce: (peer) => void introduced.set(peer.raftId, peer),
      setReleases: () => undefined,
      hears: (raftId) => [...this.#stations.values()].some((other) => other.self.raftId === raftId),
      [Symbol.asyncDispose]: async () => {
        if (this.#stations.get(self.raftAddr) === station) this.gone(self.raftAddr, true);
      },
    };
  }

  /** Connections are open even without messages, and are reopened after a break. */
  #openLines(from: Station): void {
    const others = from.peers.size > 0 ? from.peers : from.introduced;
    for (const peer of others.values()) this.#speakLater(from, peer, 0);
    this.#modules.time.after(RECONNECT_MS, () => this.#openLines(from), from.owner);
  }

  /** Introduces the node to a peer on a new connection. */
  #speakLater(from: Station, peer: Peer, ms: number): void {
    const speak = (): void => {
      const to = this.#stations.get(peer.raftAddr);
      if (to !== undefined && !this.#isCut(from, to)) this.#admits(to, from);
    };
    this.#modules.time.after(ms, speak, from.owner);
  }

  #send(from: Station, message: Message): void {
    const peer = from.introduced.get(message.to) ?? from.peers.get(message.to);
    if (this.#stations.get(from.self.raftAddr) !== from || from.owner.gone) return;
    this.#modules.sent(message);
    if (peer === undefined) return;
    const { time, random } = this.#modules;
    const copies = random.next() < this.opts.doubleChance ? 2 : 1;
    const era = this.#era;
    const arrive = (): void => {
      if (era === this.#era) this.#arrive(from, peer, message);
    };
    // A frozen process sends its messages when it continues.
    const heldMs = Math.max(0, from.owner.heldUntilMs - time.nowMs);
    for (let copy = 0; copy < copies; copy += 1) time.after(heldMs + this.#delayMs(from, peer), arrive);
  }

  #delayMs(from: Station, to: Peer): number {
    const { random } = this.#modules;
    const { delayMsMin, delayMsMax, lateChance } = this.opts;
    const lateMs = random.next() < lateChance ? random.next() * LATE_MS_MAX : 0;
    const slowMs = this.#slowMs.get(`${from.self.raftAddr} ${to.raftAddr}`) ?? 0;
    const leastMs = delayMsMin + this.distanceMs(from.self.raftAddr, to.raftAddr);
    return leastMs + random.next() * (delayMsMax - delayMsMin) + lateMs + random.next() * slowMs;
  }

  #isCut(from: Station, to: Pick<Station, 'self'>): boolean {
    return this.isCut(from.self.raftAddr, to.self.raftAddr);
  }

  /** Delivers the message when the process can take it. */
  #arrive(from: Station, peer: Peer, message: Message): void {
    const { time, random } = this.#modules;
    const to = this.#stations.get(peer.raftAddr);
    if (to === undefined || this.#isCut(from, to) || random.next() < this.opts.lossChance)
      return this.#lost(from, message);
    if (to.self.raftId !== message.to) {
      // Another member has this address now, and still reports whether the sender was removed.
      if (this.#admits(to, from)) this.#lost(from, message);
      return;
    }
    const sent = message.type === MessageType.Snap ? this.#tellOnce(from, to, message) : () => undefined;
    const take = (): void => this.#take(from, to, message, sent);
    if (to.owner.heldUntilMs > time.nowMs) time.after(0, take, to.owner);
    else take();
  }

  /** Returns a function that reports the outcome of a snapshot to its sender, once. */
  #tellOnce(from: Station, to: Station, message: Message): (ok: boolean) => void {
    const tell = (ok: boolean): void => {
      if (to.incoming.delete(tell))
        this.#modules.time.after(1, () => from.events.snapshotSent(message.to, ok), from.owner);
    };
    to.incoming.add(tell);
    return tell;
  }

  #take(from: Station, to: Station, message: Message, sent: (ok: boolean) => void): void {
    if (!this.#admits(to, from)) return sent(false);
    to.introduced.set(from.self.raftId, from.self);
    if (message.type === MessageType.Snap) this.#startSnapshot(from, to, message, sent);
    else to.events.received([message]);
  }

  /** Returns true if a member accepts messages from another; a removed member is told of its removal. */
  #admits(to: Station, from: Station): boolean {
    try {
      to.events.admit(from.self);
      return true;
    } catch {
      this.#modules.time.after(1, () => from.events.removed(), from.owner);
      return false;
    }
  }

  #lost(from: Station, message: Message): void {
    const { time } = this.#modules;
    const tell = (): void => {
      if (message.type === MessageType.Snap) from.events.snapshotSent(message.to, false);
      from.events.unreachable(message.to);
    };
    time.after(0, tell, from.owner);
  }

  #startSnapshot(from: Station, to: Station, message: Message, sent: (ok: boolean) => void): void {
    const info = decodeSnapshotInfo((message.snapshot as { data: Uint8Array }).data);
    try {
      if (from.owner.gone) return sent(false);
      const intake = to.events.receiveSnapshot(info);
      const reader = from.events.openSnapshot(info);
      const pieces = [reader.skip(intake.offset)];
      for (let piece = reader.next(); piece !== undefined; piece = reader.next()) pieces.push(piece);
      reader.close();
      this.#sendPieces({
        from,
        to,
        message,
        intake,
        sent,
        offset: intake.offset,
        data: Buffer.concat(pieces),
      });
    } catch {
      sent(false);
    }
  }

  /** Sends a snapshot piece by piece; either process may end in between. */
  #sendPieces(stream: SnapshotStream): void {
    const { from, to, message, intake, sent, offset, data } = stream;
    const { time, random } = this.#modules;
    time.after(
      1 + random.next() * 3,
      () => {
        const breaks = random.next() < this.opts.snapshotBreakChance;
        if (from.owner.gone || breaks || this.#isCut(from, to)) return sent(false);
        const piece = data.subarray(0, 1 + randomInt(random, PIECE_BYTES_MAX));
        try {
          // Another member may send the same snapshot.
          if (intake.offset !== offset) return sent(false);
          if (piece.length > 0) {
            intake.write(piece);
            const rest = data.subarray(piece.length);
            return this.#sendPieces({ ...stream, offset: offset + piece.length, data: rest });
          }
          intake.finish(message);
          this.snapshotsSent += 1;
          sent(true);
        } catch {
          sent(false);
        }
      },
      to.owner,
    );
  }
}

interface SnapshotStream {
  readonly from: Station;
  readonly to: Station;
  readonly message: Message;
  readonly intake: IncomingSnapshot;
  readonly sent: (ok: boolean) => void;
  /** Position of the remaining bytes. */
  readonly offset: number;
  readonly data: Buffer;
}
