import type { ReadMode } from 'raft-ts';
import type { Clock } from '#proto/base/clock.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { Log } from '#proto/base/log.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import type { Random } from '#proto/base/random.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Member } from './consensus.ts';
import type { Disk } from './log/disk.ts';
import type { StartTransport } from './peers/transport.ts';

/** Identity and addresses of this manager, as sent to the others. */
export interface SelfOpts {
  readonly nodeId: NodeId;
  /** host:port where the other managers reach its Raft transport. */
  readonly raftAddr: string;
  /** host:port where the other managers reach its control service. */
  readonly controlAddr: string;
}

/** `bootstrap`: first manager of a new cluster. `join`: admitted by a leader. `restart`: has state on disk. */
export type StartOpts =
  | { readonly kind: 'bootstrap' }
  /** `raftId` and `members` are the result of addMember on the leader. */
  | { readonly kind: 'join'; readonly raftId: number; readonly members: readonly Member[] }
  | { readonly kind: 'restart' };

export interface ConsensusLimits {
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  readonly electionTicks: number;
  readonly snapshotEveryEntries: number;
  /** Minimum time between two snapshots that are triggered by `snapshotEveryEntries`. */
  readonly snapshotPauseMs: number;
  readonly logEntriesForSlowFollowers: number;
  readonly snapshotsKept: number;
  readonly segmentBytes: number;
  /** Memory for recent log entries. Older entries are read from disk when a follower needs them. */
  readonly logMemoryBytes: number;
  readonly proposalsWaitingMax: number;
  readonly requestTimeoutMs: number;
}

export const DEFAULT_LIMITS: ConsensusLimits = {
  tickMs: LIMITS.raftTickMs,
  heartbeatTicks: LIMITS.raftHeartbeatTicks,
  electionTicks: LIMITS.raftElectionTicks,
  snapshotEveryEntries: LIMITS.snapshotEveryEntries,
  snapshotPauseMs: 2_000,
  logEntriesForSlowFollowers: LIMITS.logEntriesForSlowFollowers,
  snapshotsKept: 2,
  segmentBytes: 16 * 1024 * 1024,
  logMemoryBytes: 8 * 1024 * 1024,
  proposalsWaitingMax: LIMITS.proposalsWaitingMax,
  requestTimeoutMs: LIMITS.requestTimeoutMs,
};

export interface ServerOpts {
  /** Directory with the keys, the log and the snapshots of this manager only. */
  readonly stateDir: string;
  readonly self: SelfOpts;
  readonly start: StartOpts;
  /**
   * With `restart`: makes this manager the only member and keeps its state. For a cluster that lost its quorum for
   * good.
   */
  readonly forceNewCluster?: boolean;
  /** Secret that unlocks the keys, if autolock is on. */
  readonly lock?: Uint8Array;
  readonly limits: ConsensusLimits;
  /**
   * How linearizable reads are confirmed; default `safe`, a round of heartbeats. `lease` is only correct if no clock
   * runs slow and no process is paused: a paused leader misses ticks and would answer from an expired lease.
   */
  readonly reads?: ReadMode;
}

/** Runs `work` after the pending events of the event loop, in call order. */
export type RunSoon = (work: () => void) => void;

export interface ServerModules {
  readonly clock: Clock;
  readonly random: Random;
  readonly disk: Disk;
  readonly soon: RunSoon;
  readonly startTransport: StartTransport;
  readonly log: Log;
  readonly metrics: Metrics;
}
