import { X509Certificate } from 'node:crypto';
import { createSecureContext, type PeerCertificate, type SecureContext } from 'node:tls';
import { ChannelCredentials, experimental } from '@grpc/grpc-js';
import { invalid, messageOf, ShoalError } from '../base/errors.ts';
import type { ClusterId, NodeId } from '../types/ids.ts';
import type { NodeRole } from '../types/states.ts';
import type { IdentitySource, PeerIdentity, TlsIdentity } from './types.ts';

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

/**
 * Returns server credentials that follow changes of the identity. Clients may omit their certificate; a given one is
 * verified.
 */
export function serverCredentials(
  identity: IdentitySource,
): ReturnType<typeof experimental.createCertificateProviderServerCredentials> {
  const provider = new IdentityProvider(identity);
  return experimental.createCertificateProviderServerCredentials(provider, provider, false);
}

/**
 * Returns the credentials of one connection. Without `identity` neither side is verified: used for the first call of a
 * joining node.
 */
export function channelCredentials(
  identity: TlsIdentity | undefined,
  expect: NodeRole | 'node',
): ChannelCredentials {
  if (identity === undefined) {
    return ChannelCredentials.createFromSecureContext(createSecureContext({ minVersion: 'TLSv1.3' }), {
      rejectUnauthorized: false,
    });
  }
  const { context, own } = clientContextOf(identity);
  return ChannelCredentials.createFromSecureContext(context, {
    checkServerIdentity: (_name, shown) => refusalReason(shown, expect, own?.clusterId),
  });
}

interface ClientContext {
  readonly context: SecureContext;
  readonly own: PeerIdentity | undefined;
}

/** Reading key and certificates takes a third of the time of a handshake, so connections share the result. */
const clientContexts = new WeakMap<TlsIdentity, ClientContext>();

function clientContextOf(identity: TlsIdentity): ClientContext {
  const known = clientContexts.get(identity);
  if (known !== undefined) return known;
  const { certificate, key, roots } = identity;
  const own = certificate === '' ? undefined : identityOf(certificate);
  const context = createSecureContext({
    minVersion: 'TLSv1.3',
    ca: roots,
    ...(own === undefined ? {} : { cert: certificate, key }),
  });
  clientContexts.set(identity, { context, own });
  return { context, own };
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

type CaListener = Parameters<experimental.CertificateProvider['addCaCertificateListener']>[0];
type OwnListener = Parameters<experimental.CertificateProvider['addIdentityCertificateListener']>[0];

/** Provides an identity to grpc-js. Calls listeners asynchronously, never while they are being added. */
class IdentityProvider implements experimental.CertificateProvider {
  readonly #identity: IdentitySource;
  readonly #ca = new Set<CaListener>();
  readonly #own = new Set<OwnListener>();
  #unfollow: (() => void) | undefined;

  constructor(identity: IdentitySource) {
    this.#identity = identity;
  }

  addCaCertificateListener(listener: CaListener): void {
    this.#add(this.#ca, listener);
  }

  removeCaCertificateListener(listener: CaListener): void {
    this.#remove(this.#ca, listener);
  }

  addIdentityCertificateListener(listener: OwnListener): void {
    this.#add(this.#own, listener);
  }

  removeIdentityCertificateListener(listener: OwnListener): void {
    this.#remove(this.#own, listener);
  }

  #add<Listener>(listeners: Set<Listener>, listener: Listener): void {
    listeners.add(listener);
    this.#unfollow ??= this.#identity.onChange(() => this.#tell());
    queueMicrotask(() => this.#tell());
  }

  #remove<Listener>(listeners: Set<Listener>, listener: Listener): void {
    listeners.delete(listener);
    if (this.#ca.size + this.#own.size > 0) return;
    this.#unfollow?.();
    this.#unfollow = undefined;
  }

  #tell(): void {
    const { certificate, key, roots } = this.#identity.current();
    for (const listener of this.#ca) listener({ caCertificate: Buffer.from(roots) });
    for (const listener of this.#own) {
      listener({ certificate: Buffer.from(certificate), privateKey: Buffer.from(key) });
    }
  }
}
