/* TLS for grpc-js. Apart from tls.ts, which the Raft thread loads without grpc-js. */
import { createSecureContext, type SecureContext } from 'node:tls';
import { ChannelCredentials, experimental } from '@grpc/grpc-js';
import type { NodeRole } from '../types/states.ts';
import { identityOf, refusalReason } from './tls.ts';
import type { IdentitySource, PeerIdentity, TlsIdentity } from './types.ts';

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
