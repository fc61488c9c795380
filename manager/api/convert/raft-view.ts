import type { RaftLatency } from '#proto/gen/shoal.ts';
import type { Node } from '#proto/types/objects.ts';
import { nodeSettingsOf } from '#proto/types/settings/read.ts';
import { cutFromLeaderText, quorumText } from '../quorum.ts';
import type { MemberReport, RaftReport } from '../raft-status.ts';
import { hasQuorumAndLeader } from '../raft-status.ts';
import { type ManagersBackupView, managersBackupView } from '../volumes/backup-replies.ts';
import { timestamp } from './time.ts';

/** The response of GET /shoal/raft. Durations are in milliseconds, sizes in bytes. */
export interface RaftView {
  readonly ClusterID: string;
  readonly Epoch: number;
  /** The answering manager. */
  readonly NodeID: string;
  readonly Quorum: {
    readonly Kept: boolean;
    readonly Voters: number;
    readonly Needed: number;
    readonly Reachable: number;
    /** Time since which there has been no leader. */
    readonly LostSince?: string;
    /** True if other managers have a leader that the answering manager cannot reach. */
    readonly CutOff?: boolean;
    /** The problem and how to solve it; empty if there is none. */
    readonly Message: string;
  };
  /** True if there is no leader: `Members` is then the last member list that this manager knew. */
  readonly Stale: boolean;
  readonly Members: readonly MemberView[];
  /** Workers that are promoted automatically if a manager is lost. */
  readonly Spares: readonly SpareView[];
  /** True if managers need the unlock key after a restart. */
  readonly AutoLock: boolean;
  /** Absent if the swarm has no repository for backups. */
  readonly Backup?: ManagersBackupView;
}

interface SpareView {
  readonly NodeID: string;
  readonly Hostname: string;
  readonly Ready: boolean;
  /** Time after which an unreachable manager is replaced. */
  readonly AfterSeconds: number;
}

export interface MemberView {
  readonly NodeID: string;
  readonly Hostname: string;
  readonly RaftID: number;
  readonly Addr: string;
  readonly RaftAddr: string;
  readonly Voter: boolean;
  readonly Leader: boolean;
  readonly Reachable: boolean;
  /** Why the member's status is unknown. */
  readonly Error?: string;
  readonly Term?: number;
  readonly Commit?: number;
  readonly Applied?: number;
  /** Log entries by which the member's commit index is behind the most advanced member. */
  readonly Lag?: number;
  readonly SnapshotIndex?: number;
  readonly DiskBytes?: number;
  /** True if the disk of the Raft log is full. */
  readonly DiskFull?: boolean;
  /** Duration of disk writes in the last minute. */
  readonly Fsync?: LatencyView;
  readonly TickLate?: LatencyView;
}

export interface LatencyView {
  readonly Count: number;
  readonly P50Ms: number;
  readonly P99Ms: number;
}

export function raftView(report: RaftReport): RaftView {
  const { view, self, quorum, members, leader, leaderlessSinceMs } = report;
  const hasQuorum = hasQuorumAndLeader(report);
  const cutOff = cutOffMessage(report);
  const Backup = managersBackupView(view.cluster);
  const furthest = Math.max(0, ...members.map(({ standing }) => standing?.commitIndex ?? 0));
  return {
    ClusterID: view.cluster?.id ?? '',
    Epoch: view.cluster?.epoch ?? 0,
    NodeID: self,
    Quorum: {
      Kept: hasQuorum,
      Voters: quorum.voters,
      Needed: quorum.needed,
      Reachable: quorum.reachable,
      ...(leaderlessSinceMs !== undefined && { LostSince: timestamp(leaderlessSinceMs) }),
      ...(cutOff !== undefined && { CutOff: true }),
      Message: hasQuorum ? '' : (cutOff ?? messageOf(report)),
    },
    Stale: leader === undefined,
    Members: members.map((member) => memberView(member, leader, furthest)),
    Spares: [...view.nodes.all()].flatMap(spareView),
    AutoLock: view.cluster?.spec.autoLockManagers ?? false,
    ...(Backup && { Backup }),
  };
}

function spareView(node: Node): SpareView[] {
  const afterMs = nodeSettingsOf(node.spec).spareAfterMs;
  if (afterMs === false || node.spec.role === 'manager') return [];
  const { id, description, status } = node;
  const Ready = status.state === 'ready';
  return [{ NodeID: id, Hostname: description?.hostname ?? '', Ready, AfterSeconds: afterMs / 1_000 }];
}

/** Returns the message if the answering manager knows no leader while another one does; else undefined. */
function cutOffMessage({ self, view, members, leader: ownLeader }: RaftReport): string | undefined {
  if (ownLeader !== undefined) return undefined;
  for (const { member, standing } of members) {
    const leader = members.find((other) => other.member.nodeId === standing?.leader)?.member;
    if (leader !== undefined && leader.nodeId !== self) return cutFromLeaderText(leader, member, view);
  }
  return undefined;
}

function messageOf({ quorum, leaderlessSinceMs, clockOff }: RaftReport): string {
  if (quorum.reachable < quorum.needed) return quorumText(quorum, leaderlessSinceMs, clockOff);
  return 'There is no leader although enough managers answer: an election is running. If it does not end, check that the managers reach each other at their Raft addresses.';
}

function memberView(
  { member, hostname, standing, error }: MemberReport,
  leader: string | undefined,
  furthest: number,
): MemberView {
  const { nodeId, raftId, controlAddr, raftAddr, learner } = member;
  const known = {
    ...{ NodeID: nodeId, Hostname: hostname, RaftID: raftId, Addr: controlAddr, RaftAddr: raftAddr },
    ...{ Voter: !learner, Leader: nodeId === leader, Reachable: standing !== undefined },
  };
  if (standing === undefined) return { ...known, ...(error !== undefined && { Error: error }) };
  const commit = standing.commitIndex;
  return {
    ...known,
    Term: standing.term,
    Commit: commit,
    Applied: standing.appliedIndex,
    Lag: Math.max(0, furthest - commit),
    SnapshotIndex: standing.snapshotIndex,
    DiskBytes: standing.diskBytes,
    ...(standing.diskFull && { DiskFull: true }),
    ...(standing.fsync && { Fsync: latencyView(standing.fsync) }),
    ...(standing.tickLate && { TickLate: latencyView(standing.tickLate) }),
  };
}

function latencyView({ count, p50Ms, p99Ms }: RaftLatency): LatencyView {
  return { Count: count, P50Ms: p50Ms, P99Ms: p99Ms };
}
