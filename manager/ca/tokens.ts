import { timingSafeEqual } from 'node:crypto';
import { ShoalError } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import { base36, formatJoinToken, parseJoinToken, SECRET_CHARS } from '#proto/rpc/join-token.ts';
import type { Cluster } from '#proto/types/objects.ts';
import type { NodeRole } from '#proto/types/states.ts';

type TokenSource = Pick<Cluster, 'rootCa' | 'joinSecrets'>;

/** Returns a new secret for a join token: 128 random bits. */
export function newJoinSecret(random: Pick<Random, 'bytes'>): string {
  return base36(random.bytes(16), SECRET_CHARS);
}

/** Returns a new secret for each role. */
export function newJoinSecrets(random: Pick<Random, 'bytes'>): Cluster['joinSecrets'] {
  return { worker: newJoinSecret(random), manager: newJoinSecret(random) };
}

/** Replaces the secrets of `roles`, which invalidates the old tokens. */
export function rotatedSecrets(
  cluster: TokenSource,
  roles: readonly NodeRole[],
  random: Pick<Random, 'bytes'>,
): Cluster['joinSecrets'] {
  const fresh = newJoinSecrets(random);
  const pick = (role: NodeRole): string => (roles.includes(role) ? fresh : cluster.joinSecrets)[role];
  return { worker: pick('worker'), manager: pick('manager') };
}

/** Returns the join token for this role. */
export function joinToken(cluster: TokenSource, role: NodeRole): string {
  return formatJoinToken({ digest: cluster.rootCa.digest, secret: cluster.joinSecrets[role] });
}

/** Returns the role that a token grants. Throws UNAUTHENTICATED, with Swarm's message, if it grants none. */
export function roleOfToken(cluster: TokenSource, token: string): NodeRole {
  const { digest, secret } = parsed(token);
  const manager = equal(secret, cluster.joinSecrets.manager);
  const worker = equal(secret, cluster.joinSecrets.worker);
  if (digest !== cluster.rootCa.digest || !(manager || worker)) throw joinTokenError();
  return manager ? 'manager' : 'worker';
}

function parsed(token: string): ReturnType<typeof parseJoinToken> {
  try {
    return parseJoinToken(token);
  } catch (error) {
    throw joinTokenError({ cause: error });
  }
}

/** The error for a missing or wrong token. A malformed token is rejected by the joining node itself. */
export function joinTokenError(options?: ErrorOptions): ShoalError {
  return new ShoalError('UNAUTHENTICATED', 'A valid join token is necessary to join this cluster', options);
}

/** Compares in constant time, so that the duration does not reveal a correct prefix. */
function equal(a: string, b: string): boolean {
  return a.length === b.length && timingSafeEqual(Buffer.from(a), Buffer.from(b));
}
