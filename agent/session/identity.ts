import { createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { invalid, messageOf, ShoalError } from '#proto/base/errors.ts';
import { lockBox, openBox } from '#proto/base/locked-box.ts';
import { type Random, systemRandom } from '#proto/base/random.ts';
import { certificatesIn, issuerOf, keyDigest } from '#proto/rpc/certificates.ts';
import { HeldIdentity } from '#proto/rpc/identity.ts';
import { rootDigest } from '#proto/rpc/join-token.ts';
import { identityOf } from '#proto/rpc/tls.ts';
import type { IdentitySource, PeerIdentity, TlsIdentity } from '#proto/rpc/types.ts';
import type { NodeTls } from '#proto/types/objects.ts';
import { makeFolder, removeFile } from '../core/linux/files/durable.ts';
import { readMembershipFile, writeJson } from './files.ts';

const NOBODY: TlsIdentity = { certificate: '', key: '', roots: '' };
const BOX = 'node identity';

/** The secrets that encrypt a manager's private files. The cluster's unlock key gives access to them. */
export interface IdentityLock {
  /** Secret derived from the unlock key. */
  readonly secret: Uint8Array;
  /**
   * Secret with which other files of this node are encrypted, stored with the private key. It stays the same when
   * `secret` changes.
   */
  readonly inner: Uint8Array;
  /** The previous value of `inner`. Files may still use it if its rotation was interrupted. */
  readonly before?: Uint8Array;
}

interface BoxContent {
  readonly key: string;
  /** `inner` and `before` are in Base64. */
  readonly inner: string;
  readonly before?: string;
}

/** The file format. If the identity is locked, the private key is encrypted inside `locked`. */
interface StoredIdentity extends TlsIdentity {
  readonly locked?: string;
}

/** Validity of a certificate, in wall-clock milliseconds. */
export interface Validity {
  readonly fromMs: number;
  readonly untilMs: number;
}

/**
 * The node's private key, certificate and trusted roots. They are stored in one file that only root can read and that
 * is replaced atomically, so that they always match.
 */
export class NodeIdentity implements IdentitySource {
  readonly #path: string;
  readonly #held: HeldIdentity;
  readonly #random: Pick<Random, 'bytes'>;
  /** Serializes the writes. */
  #writing: Promise<unknown> = Promise.resolve();
  /** Read from disk, still locked. */
  #closed: StoredIdentity | undefined;
  #lock: IdentityLock | undefined;

  private constructor(path: string, random: Pick<Random, 'bytes'>) {
    this.#path = path;
    this.#random = random;
    this.#held = new HeldIdentity(NOBODY);
  }

  /** Reads the identity of an earlier run from `dir`, which is created if missing. */
  static async open(dir: string, random: Pick<Random, 'bytes'> = systemRandom): Promise<NodeIdentity> {
    await makeFolder(dir);
    const path = join(dir, 'identity.json');
    const found = await readMembershipFile<StoredIdentity>(path, (stored) =>
      stored.locked === undefined ? checked(stored) : identityOf(stored.certificate),
    );
    const identity = new NodeIdentity(path, random);
    if (found?.locked !== undefined) identity.#closed = found;
    else if (found !== undefined)
      identity.#held.set({ certificate: found.certificate, key: found.key, roots: found.roots });
    return identity;
  }

  /** Whether this node is part of a cluster. */
  get joined(): boolean {
    return this.isLocked || this.#held.current().certificate !== '';
  }

  /** Whether the identity is locked: the node is known, but its private key is not readable yet. */
  get isLocked(): boolean {
    return this.#closed !== undefined;
  }

  /** The lock of this node's files, once it is open. */
  get lock(): IdentityLock | undefined {
    return this.#lock;
  }

  /** Unlocks the identity. Throws UNAUTHENTICATED if the secret is wrong. */
  unlock(secret: Uint8Array): Promise<void> {
    return this.#inTurn(async () => {
      if (this.#closed === undefined) return;
      const { certificate, roots, locked = '' } = this.#closed;
      const { key, inner, before } = JSON.parse(openBox(secret, BOX, locked)) as BoxContent;
      const identity = checked({ certificate, key, roots });
      this.#lock = {
        secret,
        inner: bytesOf(inner),
        ...(before !== undefined && { before: bytesOf(before) }),
      };
      this.#closed = undefined;
      this.#held.set(identity);
    });
  }

  /** Encrypts the private key on disk with this lock; stores it unencrypted if undefined. */
  lockWith(lock: IdentityLock | undefined): Promise<void> {
    return this.#inTurn(async () => {
      await this.#write(this.current(), lock);
      this.#lock = lock;
    });
  }

  current(): TlsIdentity {
    if (this.isLocked) throw new ShoalError('NOT_MANAGER', 'the key of this node is locked');
    if (!this.joined) throw new ShoalError('NOT_MANAGER', 'This node is not part of a swarm');
    return this.#held.current();
  }

  onChange(changed: (identity: TlsIdentity) => void): () => void {
    return this.#held.onChange(changed);
  }

  /** Node, role and cluster according to the certificate. */
  peer(): PeerIdentity {
    return identityOf((this.#closed ?? this.current()).certificate);
  }

  /** The certificate and roots in use, for the managers. */
  tls(): NodeTls {
    const { certificate, roots } = this.current();
    const own = new X509Certificate(certificate);
    const trusted = certificatesIn(roots);
    const issuer = issuerOf(own, trusted);
    return {
      issuer: issuer === undefined ? '' : rootDigest(issuer.toString()),
      key: keyDigest(own.publicKey),
      trusted: trusted.map((root) => rootDigest(root.toString())),
    };
  }

  validity(): Validity {
    const certificate = new X509Certificate(this.current().certificate);
    return { fromMs: certificate.validFromDate.getTime(), untilMs: certificate.validToDate.getTime() };
  }

  /** Replaces the identity: on disk first, then for every new connection. */
  adopt(identity: TlsIdentity): Promise<void> {
    return this.#change(() => checked(identity));
  }

  /** Replaces the trusted roots (PEM). */
  trust(roots: string): Promise<void> {
    return this.#change((current) => checked({ ...current, roots }));
  }

  /** Deletes key and certificate when the node leaves the cluster. */
  forget(): Promise<void> {
    return this.#inTurn(async () => {
      await removeFile(this.#path);
      this.#closed = undefined;
      this.#lock = undefined;
      this.#held.set(NOBODY);
    });
  }

  #change(next: (current: TlsIdentity) => TlsIdentity): Promise<void> {
    return this.#inTurn(async () => {
      const identity = next(this.#held.current());
      await this.#write(identity, this.#lock);
      this.#held.set(identity);
    });
  }

  async #write(identity: TlsIdentity, lock: IdentityLock | undefined): Promise<void> {
    if (lock === undefined) return writeJson(this.#path, identity);
    const { certificate, key, roots } = identity;
    const { secret, inner, before } = lock;
    const content: BoxContent = { key, inner: base64(inner), ...(before && { before: base64(before) }) };
    const locked = lockBox(secret, BOX, JSON.stringify(content), this.#random);
    await writeJson(this.#path, { certificate, roots, locked });
  }

  #inTurn(run: () => Promise<void>): Promise<void> {
    const turn = this.#writing.then(run);
    this.#writing = turn.catch(() => undefined);
    return turn;
  }
}

function bytesOf(base64Text: string): Uint8Array {
  return new Uint8Array(Buffer.from(base64Text, 'base64'));
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64');
}

/** Checks that the key belongs to the certificate and that a trusted root has signed it. */
function checked({ certificate, key, roots }: TlsIdentity): TlsIdentity {
  try {
    identityOf(certificate);
    const own = new X509Certificate(certificate);
    if (!own.publicKey.equals(createPublicKey(createPrivateKey(key))))
      throw new Error('the key is not its own');
    if (issuerOf(own, certificatesIn(roots)) === undefined) throw new Error('no trusted root has issued it');
    return { certificate, key, roots };
  } catch (error) {
    const message = `the node's certificate can't be used: ${messageOf(error)}`;
    throw invalid(message, { cause: error });
  }
}
