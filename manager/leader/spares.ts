import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import { isRebooting } from '#proto/types/reboot.ts';
import { nodeSettingsOf } from '#proto/types/settings/read.ts';
import { isOlderEngine, SHOAL_VERSION } from '#proto/types/version.ts';
import type { MemberStatus } from '../consensus/consensus.ts';
import type { Change, Expectation } from '../store/changes.ts';
import { withoutStoredFields } from '../store/unstored.ts';
import type { StoreView } from '../store/view.ts';

/*
 * Replaces a manager that is lost by a spare node, because each lost manager reduces the number of further failures
 * that the quorum survives.
 */

/** The exchange of roles between a lost manager and a spare node. */
export interface Replacement {
  readonly lost: Node;
  readonly spare: Node;
  readonly expects: readonly Expectation[];
  readonly changes: readonly Change[];
}

/**
 * Returns the replacement that is due now. Both roles change in one transaction, so that a new leader never finds only one
 * changed. Returns undefined while another manager joins or leaves, or if the reachable managers would have no majority
 * without the lost manager. `unreachedForMs` tells how long Raft has not reached a manager. That counts even if the
 * manager's node is up, because its Raft state may be damaged.
 */
export function dueReplacement(
  view: Pick<StoreView, 'nodes'>,
  members: readonly MemberStatus[],
  nowMs: number,
  unreachedForMs: (member: NodeId) => number = () => 0,
): Replacement | undefined {
  const gone = [...view.nodes.managers.all()].filter(
    (node) => node.spec.role === 'manager' && !isRebooting(node) && mayGo(node, members),
  );
  if (gone.length === 0) return undefined;
  const nodes = [...view.nodes.all()];
  if (isMoving(nodes, members)) return undefined;
  const spares = nodes
    .filter((node) => nodeSettingsOf(node.spec).spareAfterMs !== false && mayManage(node))
    .sort((a, b) => Number(isOld(a)) - Number(isOld(b)));
  for (const lost of gone) {
    const spare = spares.find((candidate) => isDue(lost, candidate, nowMs, unreachedForMs));
    if (spare !== undefined) return replacing(lost, spare);
  }
  return undefined;
}

/**
 * Whether a promotion or demotion is in progress: a ready manager is not a voter yet, or a worker is still a Raft member.
 */
function isMoving(nodes: readonly Node[], members: readonly MemberStatus[]): boolean {
  const votes = new Map(members.map(({ member }) => [member.nodeId, !member.learner]));
  return nodes.some(({ id, spec, status }) => {
    if (spec.role === 'manager') return status.state === 'ready' && votes.get(id) !== true;
    return votes.has(id);
  });
}

function mayManage({ spec, status, manager, description }: Node): boolean {
  return (
    spec.role === 'worker' && status.state === 'ready' && manager === undefined && description !== undefined
  );
}

/** Whether the node runs an older release. Such spares are chosen last, because they may be unable to read the state. */
function isOld({ description }: Node): boolean {
  return isOlderEngine(description?.engine.version ?? '', SHOAL_VERSION);
}

/**
 * Whether a manager can be replaced: it is unreachable, and a majority of the other voters is reachable. This includes
 * managers that never got a vote.
 */
function mayGo({ id }: Node, members: readonly MemberStatus[]): boolean {
  const voters = members.filter(({ member }) => !member.learner);
  const rest = voters.filter(({ member }) => member.nodeId !== id);
  const own = members.find(({ member }) => member.nodeId === id);
  return own?.reachable !== true && rest.filter(({ reachable }) => reachable).length > rest.length / 2;
}

function isDue(lost: Node, spare: Node, nowMs: number, unreachedForMs: (member: NodeId) => number): boolean {
  const { state, sinceMs = nowMs } = lost.status;
  const downForMs = state === 'down' ? nowMs - sinceMs : 0;
  return (
    Math.max(downForMs, unreachedForMs(lost.id)) >= (nodeSettingsOf(spare.spec).spareAfterMs || Infinity)
  );
}

function replacing(lost: Node, spare: Node): Replacement {
  return {
    lost,
    spare,
    expects: [lost, spare].map(({ id, version }) => ({ table: 'node', id, version })),
    changes: [withRole(lost, 'worker'), withRole(spare, 'manager')],
  };
}

function withRole(node: Node, role: 'manager' | 'worker'): Change {
  return { kind: 'putNode', node: { ...withoutStoredFields(node), spec: { ...node.spec, role } } };
}
