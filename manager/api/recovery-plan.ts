import type { Member } from '../consensus/consensus.ts';
import { hasQuorumAndLeader, type MemberReport, type RaftReport } from './raft-status.ts';

/** The steps of a recovery with one manager, and reasons against it. */
export interface RecoveryPlan {
  /** Reasons not to recover, each with an alternative. */
  readonly refusals: readonly string[];
  readonly steps: readonly string[];
}

/** Plans how the answering manager continues the cluster without the others. */
export function recoveryPlan(report: RaftReport): RecoveryPlan {
  const own = report.members.find(({ member }) => member.nodeId === report.self);
  const others = report.members.filter(({ member }) => member.nodeId !== report.self);
  return { refusals: refusals(report, others, own), steps: steps(report, others, own) };
}

function refusals(
  report: RaftReport,
  others: readonly MemberReport[],
  own: MemberReport | undefined,
): string[] {
  if (hasQuorumAndLeader(report)) {
    return [
      'This cluster has a quorum and a leader: there is nothing to recover. "shoal node demote" removes a manager.',
    ];
  }
  if (report.clockOff !== undefined) return [`The other managers are not lost: ${report.clockOff}.`];
  const answering = others.filter(({ standing }) => standing !== undefined);
  return answering.map((other) => {
    const ahead = (other.standing?.commitIndex ?? 0) - (own?.standing?.commitIndex ?? 0);
    const more =
      ahead > 0 ? `, and has ${ahead} more committed entries than this one: recover there instead` : '';
    return `Manager ${nameOf(other)} still answers${more}. Start the managers that are missing if you can; if they are lost for good, stop it first, or recover with --force, which discards its state.`;
  });
}

function steps(report: RaftReport, others: readonly MemberReport[], own: MemberReport | undefined): string[] {
  const { cluster } = report.view;
  const self = own === undefined ? report.self : nameOf(own);
  const otherNames = others.map(nameOf).join(', ') || 'none';
  return [
    `${self} continues alone with cluster ${cluster?.id ?? '(unknown)'}: its services, tasks, networks, tokens and certificates.`,
    `All of its log counts as committed (${own?.standing?.commitIndex ?? 0} entries are known to be). Changes that only other managers have are lost.`,
    `Removed from the managers: ${otherNames}. They become workers when they return, and can be promoted again.`,
    'Running tasks continue. Those of nodes that do not return are replaced once the nodes are down.',
  ];
}

function nameOf({ hostname, member }: { readonly hostname: string; readonly member: Member }): string {
  return `${hostname || member.nodeId} (${member.controlAddr})`;
}
