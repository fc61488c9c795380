import { X509Certificate } from 'node:crypto';
import type { PeerCertificate } from 'node:tls';
import { invalid, messageOf, ShoalError } from '../base/errors.ts';
import type { ClusterId, NodeId } from '../types/ids.ts';
import type { NodeRole } from '../types/states.ts';
import type { PeerIdentity } from './types.ts';

/** Names of the roles in certificates (OU and a DNS name), the same as in Docker Swarm. */
const ROLE_NAMES = { manager: 'swarm-manager', worker: 'swarm-worker' } as const;

/** Server name for connections that accept any role. Not verified. */
const ANY_NAME = 'swarm-node';

/** Returns the name of a role in certificates. */
export function roleName(role: NodeRole): string {
  return ROLE_NAMES[role];
}

/** Returns the identity in a PEM certificate. INVALID_ARGUMENT if it is not the certificate of a node. */
export function identityOf(certificate: string): PeerIdentity {
  try {
    return peerOf(new X509Certificate(certificate).toLegacyObject());
  } catch (error) {
    throw invalid(`not a node certificate: ${messageOf(error)}`, { cause: error });
  }
}

/** Returns the identity of a verified peer. Throws unless the subject and the alternative names agree. */
export function peerOf(certificate: PeerCertificate): PeerIdentity {
  const { CN: nodeId, OU: unit, O: clusterId } = certificate.subject as Partial<Record<string, unknown>>;
  const role = (Object.keys(ROLE_NAMES) as NodeRole[]).find((name) => ROLE_NAMES[name] === unit);
  if (typeof nodeId !== 'string' || typeof clusterId !== 'string' || role === undefined) {
    throw new ShoalError('UNAUTHENTICATED', 'the certificate does not name a node, role and swarm');
  }
  const names = (certificate.subjectaltname ?? '').split(', ');
  if (!names.includes(`DNS:${nodeId}`) || !names.includes(`DNS:${ROLE_NAMES[role]}`)) {
    throw new ShoalError(
      'UNAUTHENTICATED',
      "the certificate's alternative names are not those of its subject",
    );
  }
  return { nodeId: nodeId as NodeId, role, clusterId: clusterId as ClusterId };
}

/** Returns the server name (SNI) of a connection: the expected role. */
export function serverName(expect: NodeRole | 'node' | 'anyone'): string {
  return expect === 'manager' || expect === 'worker' ? ROLE_NAMES[expect] : ANY_NAME;
}

/**
 * Returns why a peer with a valid certificate chain is refused: wrong role or wrong cluster. Undefined if it is
 * accepted.
 */
export function refusalReason(
  shown: PeerCertificate,
  expect: NodeRole | 'node',
  clusterId: ClusterId | undefined,
): Error | undefined {
  try {
    const peer = peerOf(shown);
    if (expect !== 'node' && peer.role !== expect) {
      return new ShoalError('FORBIDDEN', `expected a ${expect}, found node ${peer.nodeId}, a ${peer.role}`);
    }
    if (clusterId !== undefined && peer.clusterId !== clusterId) {
      return new ShoalError('FORBIDDEN', `node ${peer.nodeId} belongs to another swarm, ${peer.clusterId}`);
    }
    return undefined;
  } catch (error) {
    return error as Error;
  }
}
