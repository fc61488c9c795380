import { messageOf } from '#proto/base/errors.ts';
import type { RaftStandingReply } from '#proto/gen/shoal.ts';
import type { Implementation, RpcDialer } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { LeadershipTimer } from '../consensus/client/leadership-timer.ts';
import type { RaftHealth } from '../consensus/client/raft-health.ts';
import type { Consensus, Member } from '../consensus/consensus.ts';
import type { Store, StoreView } from '../store/view.ts';
import { hasQuorum, isListedInOwnLog, type Quorum, quorumOf } from './quorum.ts';

/** The sources of a manager's Raft status. */
export interface RaftStatusSources {
  readonly nodeId: NodeId;
  readonly store: Pick<Store, 'view'>;
  readonly consensus: Pick<Consensus, 'leadership' | 'status'>;
  readonly health: Pick<RaftHealth, 'fsync' | 'tickLate' | 'diskBytes' | 'diskFull'>;
  readonly leadWatch: Pick<LeadershipTimer, 'leaderless'>;
}

export interface RaftStatusModules extends RaftStatusSources {
  readonly dialer: Pick<RpcDialer, 'client'>;
  /** Returns a message if this node's clock is off; otherwise undefined. */
  readonly clockOff?: () => string | undefined;
}

/** A manager that does not answer within this time counts as unreachable. A first call takes four round trips. */
const ANSWER_MS_MAX = 3_000;

type Standing = RaftStandingReply;

/** Returns this manager's Raft status from local state. */
async function standingOf(modules: RaftStatusSources): Promise<Standing> {
  const { nodeId, store, consensus, health, leadWatch } = modules;
  const [{ term, commitIndex, appliedIndex, snapshotIndex }, diskBytes] = await Promise.all([
    consensus.status(),
    health.diskBytes(),
  ]);
  const leaderlessSinceMs = leadWatch.leaderless()?.sinceMs;
  return {
    ...{ nodeId, term, commitIndex, appliedIndex, snapshotIndex, diskBytes },
    leader: consensus.leadership().leader?.nodeId ?? '',
    fsync: health.fsync(),
    tickLate: health.tickLate(),
    diskFull: health.diskFull,
    ...(leaderlessSinceMs !== undefined && { leaderlessSinceMs }),
    epoch: store.view().cluster?.epoch ?? 0,
  };
}

/** The RPC service that reports this manager's Raft status to the others. */
export function raftReportService(modules: RaftStatusSources): Implementation<'RaftReport'> {
  return { standing: () => standingOf(modules) };
}

/** A member of the Raft group with its status, or the reason why that is unknown. */
export interface MemberReport {
  readonly member: Member;
  readonly hostname: string;
  readonly standing?: Standing;
  readonly error?: string;
}

/** The Raft group as seen by one manager. */
export interface RaftReport {
  readonly self: NodeId;
  readonly listedInOwnLog: boolean;
  readonly view: StoreView;
  readonly quorum: Quorum;
  readonly members: readonly MemberReport[];
  /** The leader known to the answering manager; undefined if it knows none. */
  readonly leader?: NodeId;
  readonly leaderlessSinceMs?: number;
  readonly clockOff?: string | undefined;
}

/** Collects the status of all members. Works without a quorum; members that do not answer are marked. */
export async function collectRaftReport(
  modules: RaftStatusModules,
  signal: AbortSignal,
): Promise<RaftReport> {
  const { consensus, store, nodeId, leadWatch } = modules;
  const status = await consensus.status();
  const { members } = status;
  const view = store.view();
  const reports = await Promise.all(
    members.map(async ({ member }): Promise<MemberReport> => {
      const hostname = view.nodes.get(member.nodeId)?.description?.hostname ?? '';
      return { member, hostname, ...(await ask(modules, member, signal)) };
    }),
  );
  const answeringNodes = new Set(
    reports.flatMap(({ member, standing }) => (standing ? [member.nodeId] : [])),
  );
  const leader = consensus.leadership().leader?.nodeId;
  const leaderlessSinceMs = leadWatch.leaderless()?.sinceMs;
  return {
    self: nodeId,
    listedInOwnLog: isListedInOwnLog(status),
    view,
    quorum: quorumOf(
      members.map(({ member }) => member),
      (id) => answeringNodes.has(id),
      view,
    ),
    members: reports,
    clockOff: modules.clockOff?.(),
    ...(leader !== undefined && { leader }),
    ...(leaderlessSinceMs !== undefined && { leaderlessSinceMs }),
  };
}

/** Returns whether the group has a quorum and a leader. */
export function hasQuorumAndLeader({ quorum, leader }: Pick<RaftReport, 'quorum' | 'leader'>): boolean {
  return hasQuorum(quorum) && leader !== undefined;
}

async function ask(
  modules: RaftStatusModules,
  { nodeId, controlAddr }: Member,
  signal: AbortSignal,
): Promise<Pick<MemberReport, 'standing' | 'error'>> {
  try {
    if (nodeId === modules.nodeId) return { standing: await standingOf(modules) };
    const client = modules.dialer.client('RaftReport', controlAddr, 'manager');
    const standing = await client.standing({}, { signal, timeoutMs: ANSWER_MS_MAX });
    if (standing.nodeId === nodeId) return { standing };
    return { error: `manager ${standing.nodeId} responds at ${controlAddr}` };
  } catch (error) {
    return { error: messageOf(error) };
  }
}
