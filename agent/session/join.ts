import { join as pathOf } from 'node:path';
import { type Clock, systemClock } from '#proto/base/clock.ts';
import { codeOf, FAILURES, invalid, messageOf, ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { openDialer } from '#proto/rpc/client.ts';
import { rootsOnlyIdentity } from '#proto/rpc/identity.ts';
import { parseJoinToken, rootDigest } from '#proto/rpc/join-token.ts';
import { transportFailureOf } from '#proto/rpc/status.ts';
import type { PeerIdentity, TlsIdentity } from '#proto/rpc/types.ts';
import type { NodeAvailability } from '#proto/types/states.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import { removeFile } from '../core/linux/files/durable.ts';
import { CLOCK_REMEDY, OFFSET_MS_MAX, offsetFrom, offsetText } from './clock-offset.ts';
import { currentRoots, unverifiedRoots } from './current-roots.ts';
import { readJson, writeJson } from './files.ts';
import type { NodeIdentity } from './identity.ts';
import { newPrivateKey, signingRequest } from './keys.ts';

export interface JoinRequest {
  /** host:port of managers, tried in this order. */
  readonly remoteAddrs: readonly string[];
  readonly token: string;
  readonly availability?: NodeAvailability;
}

export interface JoinModules {
  readonly identity: NodeIdentity;
  /** Directory of the identity. The private key of an interrupted join is stored there too. */
  readonly dir: string;
  readonly log: Log;
  /** Default: the machine's. */
  readonly clock?: Pick<Clock, 'wallMs'>;
}

const TIMEOUT_MS = 10_000;
/** If this node's clock is further behind than this, a root certificate from before 0.4.0 may not be valid for it yet. */
const BEHIND_MS_MAX = 3_600_000;
/** Matches OpenSSL's messages for a certificate outside its validity period. */
const DATE_FAILURE = /certificate (has expired|is not yet valid)/;

/**
 * Joins a cluster. Fetches the root certificate and checks it against the token's digest. Only then sends the token, to a
 * manager verified by that root, which returns the node's certificate. Repeating the call after a crash creates no second
 * node.
 */
export async function joinCluster(
  request: JoinRequest,
  modules: JoinModules,
  signal?: AbortSignal,
): Promise<PeerIdentity> {
  const { digest } = parseJoinToken(request.token);
  const pending = pathOf(modules.dir, 'joining.json');
  const key = await pendingKey(pending, digest);
  const identity = await firstOf(request.remoteAddrs, modules.log, async (addr) => {
    const roots = await currentRoots(addr, (root) => tokenRoot(root, digest), callOpts(signal));
    const aheadMs = offsetFrom(await unverifiedRoots(addr, callOpts(signal)), modules.clock ?? systemClock);
    if (aheadMs < -BEHIND_MS_MAX) throw clockError(addr, aheadMs);
    return await certificateFrom(addr, request, { key, roots }, signal).catch((error: unknown) => {
      throw DATE_FAILURE.test(messageOf(error)) ? clockError(addr, aheadMs, error) : error;
    });
  });
  await modules.identity.adopt(identity);
  await removeFile(pending);
  return modules.identity.peer();
}

/** Returns the error for a join that fails because of a clock. */
function clockError(addr: string, aheadMs: number, cause?: unknown): ShoalError {
  const manager = `the manager at ${addr}`;
  const reason =
    Math.abs(aheadMs) <= OFFSET_MS_MAX
      ? `the certificate of ${manager} is not valid at the time of this node's clock`
      : offsetText(aheadMs, manager);
  // Another manager may have the right time.
  return new ShoalError('UNAVAILABLE', `cannot join: ${reason}; ${CLOCK_REMEDY}, then join again`, { cause });
}

/** Returns the private key for joining this cluster: that of an interrupted attempt, if there is one. */
async function pendingKey(path: string, digest: string): Promise<string> {
  const found = (await readJson(path)) as { digest?: string; key?: string } | undefined;
  if (found?.digest === digest && found.key !== undefined) return found.key;
  const key = newPrivateKey();
  await writeJson(path, { digest, key });
  return key;
}

/** Tries the addresses in order and returns the first success. Stops at an error that every manager would return. */
async function firstOf<T>(
  addrs: readonly string[],
  log: Log,
  attempt: (addr: string) => Promise<T>,
): Promise<T> {
  let failure: unknown = invalid('at least one address of a manager is needed to join');
  for (const addr of addrs) {
    try {
      return await attempt(addr);
    } catch (error) {
      failure = joinFailure(addr, error);
      log.warn('joining by this manager failed', { addr, err: error });
      if (!FAILURES[codeOf(error)].retry) break;
    }
  }
  throw failure;
}

/** Returns the root certificate if its digest is the one in the token. */
function tokenRoot(certificate: string, digest: string): string {
  const found = digestOf(certificate);
  if (found === digest) return certificate;
  throw new ShoalError(
    'UNAUTHENTICATED',
    `remote CA does not match fingerprint. Expected: ${digest}, found ${found}. The token is of another swarm, or its root certificate was replaced since: "docker swarm join-token worker" on a manager shows the current token`,
  );
}

function digestOf(certificate: string): string {
  try {
    return rootDigest(certificate);
  } catch (error) {
    return `no certificate (${messageOf(error)})`;
  }
}

async function certificateFrom(
  addr: string,
  request: JoinRequest,
  own: { readonly key: string; readonly roots: string },
  signal?: AbortSignal,
): Promise<TlsIdentity> {
  await using dialer = openDialer({}, { identity: rootsOnlyIdentity(own.roots) });
  const { token, availability = 'active' } = request;
  const csr = await signingRequest(own.key);
  const client = dialer.client('Ca', addr, 'manager');
  const issued = await client.issueCertificate(
    { csr, token, availability, release: SHOAL_VERSION },
    callOpts(signal),
  );
  return { certificate: issued.certificate, key: own.key, roots: issued.rootCertificates };
}

function callOpts(signal?: AbortSignal): { timeoutMs: number; signal?: AbortSignal } {
  return signal === undefined ? { timeoutMs: TIMEOUT_MS } : { timeoutMs: TIMEOUT_MS, signal };
}

const NO_MANAGER = /wrong version number|packet length too long|ECONNRESET|socket disconnected/;

/** Rewrites a connection error of a join: instead of the failed RPC, it names the manager's address and a remedy. */
export function joinFailure(addr: string, error: unknown): unknown {
  const code = codeOf(error);
  if (code !== 'UNAVAILABLE' && code !== 'DEADLINE_EXCEEDED') return error;
  const failure = transportFailureOf(error);
  // The error of a manager that answered is clear already.
  if (failure === undefined) return error;
  const cause = NO_MANAGER.test(messageOf(error)) ? 'what listens there is no swarm manager' : failure.cause;
  return new ShoalError(
    code,
    `could not reach a manager at ${addr}: ${cause}. "docker swarm join-token worker" on a manager shows its address; ` +
      'its port must be open to this machine',
    { cause: error },
  );
}
