import type { IdentityView, NewSessionView, SessionView } from '#proto/api/access.ts';
import { ApiError } from '#proto/api/client.ts';
import type { CodeFlowView } from '#proto/api/single-sign-on.ts';
import { asApiError, isPassing, request, SESSION_KEY } from './api.ts';

/* Logs this browser in and out. */

/** A single sign-on that this tab has started. */
const FLOW = 'shoal-single-sign-on';
/** Longer than a manager waits for a leader, or for a provider. */
const REPLY_MS_MAX = 30_000;

export type Proof =
  | { readonly User: string; readonly Password: string }
  | { readonly Invitation: string; readonly Password?: string }
  | { readonly Token: string }
  | { readonly Link: string };

export interface Arrival extends SessionView {
  /** The invitation that was in the address. */
  readonly Invitation?: string;
  /** Why the login that the address asked for has failed, or the last one has ended. */
  readonly Failure?: string;
}

/** Returns the address of a WebSocket route. */
export function socketUrl(target: string): string {
  const url = new URL(target, location.origin.replace(/^http/, 'ws'));
  url.searchParams.set('session-key', localStorage.getItem(SESSION_KEY) ?? '');
  return url.href;
}

/** Settles when the last login of this page has its reply. */
let lastLogin: Promise<unknown> = Promise.resolve();

/** A login may end the session that it replaces. That must not look like a revocation, so this waits for the new one. */
export async function readSession(): Promise<SessionView> {
  const awaited = lastLogin;
  await awaited;
  const session = await request('GET /shoal/access/session', timely());
  return awaited === lastLogin ? session : await readSession();
}

/**
 * Completes the login that the page's address carries, and removes its secrets from the address and the history. Without a
 * leader it throws, and the address stays for the next try.
 */
export async function resumeSession(): Promise<Arrival> {
  const fragment = new URLSearchParams(location.hash.slice(1));
  const kept = (history.state as Pick<Arrival, 'Invitation'> | null)?.Invitation ?? null;
  const [link, Invitation] = [fragment.get('code'), fragment.get('invitation') ?? kept];
  const query = new URLSearchParams(location.search).has('state') ? location.search : null;
  const session = await readSession();
  if ((link ?? Invitation ?? query) === null) return session;
  const { href } = location;
  // The entry of the history keeps an invitation until the login, so that it survives a reload.
  history.replaceState(Invitation && { Invitation }, '', '/');
  if (Invitation !== null) return { SingleSignOn: session.SingleSignOn, Invitation };
  try {
    if (link !== null) await logIn({ Link: link });
    else if (query !== null) await finishSingleSignOn(query);
  } catch (error) {
    if (link !== null && isPassing(asApiError(error))) {
      history.replaceState(null, '', href);
      throw error;
    }
    return { ...session, Failure: error instanceof Error ? error.message : String(error) };
  }
  return await readSession();
}

export async function logIn(proof: Proof): Promise<IdentityView> {
  const login = request('POST /shoal/access/session', { body: proof, ...timely() }).then(opened);
  lastLogin = login.catch(() => undefined);
  try {
    return await login;
  } catch (error) {
    // The manager's one refusal speaks of commands.
    throw error instanceof ApiError && error.status === 401 ? new ApiError(401, refusalOf(proof)) : error;
  }
}

/** Leaves the page for the provider, which redirects back to it. */
export async function startSingleSignOn(): Promise<void> {
  const { Url, Checks } = await request('POST /shoal/access/session/sso/start', timely());
  sessionStorage.setItem(FLOW, JSON.stringify({ Checks, hash: location.hash }));
  location.assign(Url);
}

export async function logOut(): Promise<void> {
  try {
    await request('DELETE /shoal/access/session', timely());
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 401)) throw error;
  } finally {
    // Without its key the session is useless, also if no manager could end it.
    localStorage.removeItem(SESSION_KEY);
  }
}

async function finishSingleSignOn(Query: string): Promise<void> {
  const flow = sessionStorage.getItem(FLOW);
  sessionStorage.removeItem(FLOW);
  if (flow === null) throw new Error('This tab has not started the single sign-on. Start it again.');
  const { Checks, hash } = JSON.parse(flow) as Pick<CodeFlowView, 'Checks'> & { readonly hash: string };
  history.replaceState(null, '', `/${hash}`);
  opened(await request('POST /shoal/access/session/sso/code', { body: { Query, Checks }, ...timely() }));
}

function opened({ Key, ...identity }: NewSessionView): IdentityView {
  localStorage.setItem(SESSION_KEY, Key);
  history.replaceState(null, '');
  return identity;
}

function refusalOf(proof: Proof): string {
  if ('User' in proof) return 'The user name or the password is wrong.';
  if ('Token' in proof) return 'The token is wrong, expired or revoked.';
  if ('Link' in proof)
    return 'This address was used already, or has expired. “shoal console” prints a new one.';
  return 'The invitation is wrong, used or expired. Ask an administrator for a new one.';
}

function timely(): { readonly signal: AbortSignal } {
  return { signal: AbortSignal.timeout(REPLY_MS_MAX) };
}
