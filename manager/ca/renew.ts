import { ShoalError } from '#proto/base/errors.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { NodeRole } from '#proto/types/states.ts';
import type { Consensus } from '../consensus/consensus.ts';
import { retryOutOfSequence } from '../store/retry.ts';
import type { Store } from '../store/view.ts';
import type { IssuedCertificate } from './issue.ts';
import { certificateRole } from './role.ts';

export interface RenewModules {
  readonly store: Pick<Store, 'view' | 'update'>;
  readonly consensus: Pick<Consensus, 'members'>;
}

/**
 * Issues a certificate for the node's role and records it in the store. If the role changes before the record is committed,
 * issues a new certificate for the new role. Throws FORBIDDEN for a removed node.
 */
export async function renew(
  nodeId: NodeId,
  issue: (role: NodeRole) => Promise<IssuedCertificate>,
  modules: RenewModules,
): Promise<IssuedCertificate & { readonly role: NodeRole }> {
  return await retryOutOfSequence(() => renewOnce(nodeId, issue, modules));
}

async function renewOnce(
  nodeId: NodeId,
  issue: (role: NodeRole) => Promise<IssuedCertificate>,
  { store, consensus }: RenewModules,
): Promise<IssuedCertificate & { readonly role: NodeRole }> {
  const node = store.view().nodes.get(nodeId);
  if (node === undefined) throw new ShoalError('FORBIDDEN', `node ${nodeId} is not part of the swarm`);
  const isMember = consensus.members().some((member) => member.nodeId === nodeId);
  const role = certificateRole(node, isMember);
  const issued = await issue(role);
  await store.update({
    expects: [{ table: 'node', id: nodeId, version: node.version }],
    changes: [
      {
        kind: 'setNodeRole',
        nodeId,
        role,
        certificateExpiresAtMs: issued.expiresAtMs,
        certificateKey: issued.keyDigest,
      },
    ],
  });
  return { ...issued, role };
}
