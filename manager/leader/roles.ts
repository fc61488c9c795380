import type { NodeId } from '#proto/types/ids.ts';
import type { ManagerStatus, Node } from '#proto/types/objects.ts';
import { mayBeMember } from '../ca/role.ts';
import type { MemberStatus } from '../consensus/consensus.ts';
import type { Change } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';

/**
 * The changes that make the Raft group and the stored manager status match the roles of the nodes. At most one member
 * leaves at a time.
 */
export interface MembershipChanges {
  readonly changes: readonly Change[];
  /** The member to remove next. `handOver` is true if it is the leader, which must transfer the leadership first. */
  readonly departure?: { readonly raftId: number; readonly nodeId: NodeId; readonly handOver: boolean };
}

/** Compares the members of the Raft group with the roles of the nodes and with the stored manager status. */
export function membershipChanges(
  view: StoreView,
  members: readonly MemberStatus[],
  selfRaftId: number,
): MembershipChanges {
  const changes = [
    ...members.flatMap((status) => standing(view, status, selfRaftId)),
    ...formerManagers(view, members),
  ];
  const leaving = members.filter(({ member }) => !mayBeMember(view.nodes.get(member.nodeId)));
  const first = nextToLeave(leaving, selfRaftId);
  if (first === undefined) return { changes };
  const { raftId, nodeId } = first.member;
  return { changes, departure: { raftId, nodeId, handOver: raftId === selfRaftId } };
}

/**
 * Returns the only member of the Raft group if it was demoted and no other ready node has the manager role: there is no
 * manager to which it could transfer the leadership. This happens when the other managers left the swarm at the same
 * time.
 */
export function demotedLastManager(
  { nodes }: Pick<StoreView, 'nodes'>,
  members: readonly MemberStatus[],
): Node | undefined {
  const [last] = members;
  const node = last && nodes.get(last.member.nodeId);
  if (members.length > 1 || node?.spec.role !== 'worker') return undefined;
  const hasHeir = [...nodes.managers.all()].some(
    ({ spec, status }) => spec.role === 'manager' && status.state === 'ready',
  );
  return hasHeir ? undefined : node;
}

/**
 * Unreachable members leave first, because each removal needs a reachable majority of the remaining ones. The leader leaves last,
 * so that it does not transfer the leadership to a member that is about to leave.
 */
function nextToLeave(leaving: readonly MemberStatus[], selfRaftId: number): MemberStatus | undefined {
  const others = leaving.filter(({ member }) => member.raftId !== selfRaftId);
  return others.find(({ reachable }) => !reachable) ?? others[0] ?? leaving[0];
}

function standing(view: StoreView, { member, reachable }: MemberStatus, selfRaftId: number): Change[] {
  const node = view.nodes.get(member.nodeId);
  if (node === undefined) return [];
  const leader = member.raftId === selfRaftId;
  const manager: ManagerStatus = {
    raftId: member.raftId,
    addr: member.controlAddr,
    raftAddr: member.raftAddr,
    ...(leader ? { leader } : {}),
    reachability: reachable || leader ? 'reachable' : 'unreachable',
  };
  if (sameStanding(node.manager, manager)) return [];
  return [{ kind: 'setManagerStatus', nodeId: node.id, manager }];
}

function sameStanding(a: ManagerStatus | undefined, b: ManagerStatus): boolean {
  return (
    a !== undefined &&
    a.raftId === b.raftId &&
    a.addr === b.addr &&
    a.raftAddr === b.raftAddr &&
    (a.leader ?? false) === (b.leader ?? false) &&
    a.reachability === b.reachability
  );
}

/** Clears the manager status of nodes that have left the Raft group. A node can become a worker only after that. */
function formerManagers(view: StoreView, members: readonly MemberStatus[]): Change[] {
  const present = new Set(members.map(({ member }) => member.nodeId));
  return [...view.nodes.managers.all()]
    .filter(({ id, manager }) => manager !== undefined && !present.has(id))
    .map(({ id }) => ({ kind: 'setManagerStatus', nodeId: id }));
}
