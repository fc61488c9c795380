import type { LatencyView, MemberView, RaftView, SpareView } from '#proto/api/managers.ts';
import type { RaftLatency } from '#proto/gen/shoal.ts';
import type { Node } from '#proto/types/objects.ts';
import { nodeSettingsOf } from '#proto/types/settings/read.ts';
import { isTrial } from '#proto/types/trial.ts';
import { cutFromLeaderText, NOT_CAUGHT_UP, quorumText } from '../quorum.ts';
import type { MemberReport, RaftReport } from '../raft-status.ts';
import { hasQuorumAndLeader } from '../raft-status.ts';
import { managersBackupView } from './backup-replies.ts';
import { timestamp } from './time.ts';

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
    ...(isTrial(view.cluster) && { Trial: true }),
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

function messageOf({ listedInOwnLog, quorum, leaderlessSinceMs, clockOff }: RaftReport): string {
  if (!listedInOwnLog) return NOT_CAUGHT_UP;
  if (quorum.reachable < quorum.needed) return quorumText(quorum, leaderlessSinceMs, clockOff);
  return 'There is no leader although enough managers respond: an election is running. If it does not end, check that the managers reach each other at their Raft addresses.';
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
