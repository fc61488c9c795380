import { createPublicKey, X509Certificate } from 'node:crypto';
import type { LoginView } from '#proto/api/access.ts';
import { ApiError, callApi } from '#proto/api/client.ts';
import { messageOf, refused } from '#proto/base/errors.ts';
import { hostAndPort } from '#proto/http/hosts.ts';
import { endpointOf, readLogin } from '../endpoint.ts';
import type { EngineClient } from '../engine-client.ts';
import { parseSshTarget, type SshTarget, sshAddressOf } from '../ssh/target.ts';
import { writeCertificate } from './docker-context.ts';
import { openDaemon, type SshDaemon } from './ssh-daemon.ts';

const TARGETS_MAX = 6;
const ANSWER_MS_MAX = 30_000;

/** Renews a login at the first manager of its cluster that SSH reaches. Throws if it was revoked, or with the failure of each. */
export async function renewBySsh(context: string, mayAsk: boolean): Promise<void> {
  const { host, tls } = endpointOf(context);
  const key = tls?.key ?? '';
  const answering = hostAndPort(host.replace('tcp://', '')).host;
  const failures: string[] = [];
  for (const target of renewalTargets(readLogin(context)?.ShoalSsh ?? [], answering)) {
    using stack = new DisposableStack();
    try {
      const login = await renewAt(await openDaemon(target, { mayAsk }, stack), context, key);
      return writeCertificate(context, { login, key }, process.env);
    } catch (error) {
      if (error instanceof ApiError && [401, 404].includes(error.status))
        throw refused('it was revoked, or the cluster no longer keeps it.');
      failures.push(error instanceof ApiError ? `${target.host}: ${error.message}` : messageOf(error));
    }
  }
  throw refused(failures.join('\n'));
}

/** Returns where to try, beginning with the host that answers. The cluster's addresses may name a colleague's account. */
export function renewalTargets(addresses: readonly string[], answering: string): SshTarget[] {
  const targets = addresses.flatMap((address) => {
    try {
      return parseSshTarget(address);
    } catch {
      // A label can have any text.
      return [];
    }
  });
  const user = targets[0]?.user;
  const own = targets.map(({ user: _other, ...target }) => ({ ...target, ...(user && { user }) }));
  // A manager that has joined by hand has no label.
  const guessed = targets.some(({ host }) => host === answering) ? [] : [{ ...targets[0], host: answering }];
  const distinct = new Map([...own, ...targets].map((target) => [sshAddressOf(target), target]));
  const rank = ({ host }: SshTarget): number => (host === answering ? 0 : 1);
  const known = [...distinct.values()].sort((a, b) => rank(a) - rank(b));
  return [...known.slice(0, TARGETS_MAX), ...guessed];
}

async function renewAt({ target, client }: SshDaemon, context: string, key: string): Promise<LoginView> {
  const signal = AbortSignal.timeout(ANSWER_MS_MAX);
  const { tls } = endpointOf(context);
  const { Authority } = await callApi(client, 'GET /shoal/access/port', { signal });
  if (!Authority || !new X509Certificate(tls?.cert ?? '').verify(new X509Certificate(Authority).publicKey))
    throw refused(`${target.host} now belongs to another cluster`);
  const PublicKey = createPublicKey(key).export({ type: 'spki', format: 'pem' }).toString();
  return await extendLogin(client, readLogin(context)?.ShoalCredential ?? '', PublicKey);
}

/** Returns a new certificate for the login with this credential. */
export function extendLogin(client: EngineClient, id: string, PublicKey: string): Promise<LoginView> {
  const signal = AbortSignal.timeout(ANSWER_MS_MAX);
  return callApi(client, 'POST /shoal/access/credentials/{id}/renew', { id, body: { PublicKey }, signal });
}
