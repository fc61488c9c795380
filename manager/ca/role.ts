import type { Node } from '#proto/types/objects.ts';
import type { NodeRole } from '#proto/types/states.ts';

/**
 * Returns the role for a node's certificate: the current role while the node is a Raft member, otherwise the role in
 * its spec. A demoted manager thus keeps its certificate until it has left the Raft group. A member that already has a
 * worker's certificate has deleted its Raft state, so it must leave the group before it can be promoted again.
 */
export function certificateRole(node: Pick<Node, 'spec' | 'role' | 'manager'>, isMember = false): NodeRole {
  return isMember || node.manager !== undefined ? node.role : node.spec.role;
}

/** Whether a node may be a member of the Raft group: its spec and its latest certificate have the role manager. */
export function mayBeMember(node: Pick<Node, 'spec' | 'role'> | undefined): boolean {
  return node !== undefined && node.spec.role === 'manager' && node.role === 'manager';
}
