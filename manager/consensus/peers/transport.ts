import type { Message } from 'raft-ts';
import type { Peer } from '../log/membership.ts';
import type { IncomingSnapshot } from '../snapshots/received-snapshots.ts';
import type { SnapshotInfo } from '../snapshots/snapshot-info.ts';
import type { SnapshotReader } from '../snapshots/snapshot-store.ts';

/** Text of the refusal sent to a removed member, which recognizes this exact text and stops. */
export const REMOVED_MESSAGE = 'this manager was removed from the cluster';

/** Callbacks of a transport. */
export interface TransportEvents {
  /**
   * Checks a connecting member. Throws FORBIDDEN if it was removed, UNAUTHENTICATED if its id belongs to another node.
   */
  admit(sender: Peer): void;
  received(messages: readonly Message[]): void;
  /** Messages to this member may be lost. */
  unreachable(raftId: number): void;
  /** The connection from this member broke and it has not opened another. */
  lineEnded(raftId: number): void;
  snapshotSent(raftId: number, ok: boolean): void;
  openSnapshot(info: SnapshotInfo): SnapshotReader;
  receiveSnapshot(info: SnapshotInfo): IncomingSnapshot;
  /** Another member refused this one because it was removed. */
  removed(): void;
}

/** Sends messages to other members. Messages arrive in order or are lost. */
export interface Transport extends AsyncDisposable {
  /** Never blocks or throws. Drops a message that can't be sent and calls `unreachable`. */
  send(message: Message): void;
  /** Sets the other members. Connections to and from all other peers are closed. */
  setPeers(peers: readonly Peer[]): void;
  /** Adds the address of a peer that may not be a member in the local log yet. */
  introduce(peer: Peer): void;
  /** See Membership.setReleases. */
  setReleases(releases: ReadonlyMap<string, string>): void;
  /** Whether the member `raftId` has a connection open to this manager. */
  hears(raftId: number): boolean;
}

/** Creates the transport of a member. */
export type StartTransport = (self: Peer, events: TransportEvents) => Promise<Transport>;
