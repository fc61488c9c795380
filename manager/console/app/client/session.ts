import type { IdentityView, NewSessionView, SessionView } from '../../../access/login/views.ts';
import type { CodeFlowView } from '../../../access/oidc/views.ts';

/* Logs this browser in and out. proto/http/session.ts tells why a session needs a key beside its cookie. */

const KEY = 'shoal-session-key';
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
  /** Why the login that the address asked for has failed. */
  readonly Failure?: string;
}

export class SessionError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Returns the headers that every request needs. */
export function sessionHeaders(): Record<string, string> {
  const key = localStorage.getItem(KEY);
  return key === null ? {} : { 'Shoal-Session-Key': key };
}

/** Returns the address of a WebSocket route. */
export function socketUrl(target: string): string {
  const url = new URL(target, location.origin.replace(/^http/, 'ws'));
  url.searchParams.set('session-key', localStorage.getItem(KEY) ?? '');
  return url.href;
}

export function readSession(): Promise<SessionView> {
  return call('GET', '');
}

/** Completes the login that the page's address carries, and removes its secrets from the address and the history. */
export async function resumeSession(): Promise<Arrival> {
  const fragment = new URLSearchParams(location.hash.slice(1));
  const [link, Invitation] = [fragment.get('code'), fragment.get('invitation')];
  const query = new URLSearchParams(location.search).has('state') ? location.search : null;
  // Without a leader this throws, and the address stays for the next try.
  const session = await readSession();
  if ((link ?? Invitation ?? query) === null) return session;
  history.replaceState(null, '', '/');
  if (Invitation !== null) return { SingleSignOn: session.SingleSignOn, Invitation };
  try {
    if (link !== null) await logIn({ Link: link });
    else if (query !== null) await finishSingleSignOn(query);
  } catch (error) {
    return { ...session, Failure: error instanceof Error ? error.message : String(error) };
  }
  return await readSession();
}

export async function logIn(proof: Proof): Promise<IdentityView> {
  try {
    return await open('', proof);
  } catch (error) {
    // The manager's one refusal speaks of commands.
    throw error instanceof SessionError && error.status === 401
      ? new SessionError(401, refusalOf(proof))
      : error;
  }
}

/** Leaves the page for the provider, which redirects back to it. */
export async function startSingleSignOn(): Promise<void> {
  const { Url, Checks } = await call<CodeFlowView>('POST', '/sso/start');
  sessionStorage.setItem(FLOW, JSON.stringify({ Checks, hash: location.hash }));
  location.assign(Url);
}

export async function logOut(): Promise<void> {
  try {
    await call('DELETE', '');
  } catch (error) {
    if (!(error instanceof SessionError && error.status === 401)) throw error;
  } finally {
    // Without its key the session is useless, also if no manager could end it.
    localStorage.removeItem(KEY);
  }
}

async function finishSingleSignOn(Query: string): Promise<void> {
  const flow = sessionStorage.getItem(FLOW);
  sessionStorage.removeItem(FLOW);
  if (flow === null) throw new Error('This tab has not started the single sign-on. Start it again.');
  const { Checks, hash } = JSON.parse(flow) as Pick<CodeFlowView, 'Checks'> & { readonly hash: string };
  history.replaceState(null, '', `/${hash}`);
  await open('/sso/code', { Query, Checks });
}

async function open(path: string, body: object): Promise<IdentityView> {
  const { Key, ...identity } = await call<NewSessionView>('POST', path, body);
  localStorage.setItem(KEY, Key);
  return identity;
}

function refusalOf(proof: Proof): string {
  if ('User' in proof) return 'The user name or the password is wrong.';
  if ('Token' in proof) return 'The token is wrong, expired or revoked.';
  if ('Link' in proof)
    return 'This address was used already, or has expired. “shoal console” prints a new one.';
  return 'The invitation is wrong, used or expired. Ask an administrator for a new one.';
}

async function call<T>(method: string, path: string, body?: object): Promise<T> {
  const response = await fetch(`/shoal/access/session${path}`, {
    method,
    headers: { ...sessionHeaders(), ...(body && { 'Content-Type': 'application/json' }) },
    body: body === undefined ? null : JSON.stringify(body),
    signal: AbortSignal.timeout(REPLY_MS_MAX),
  });
  const reply: unknown = response.status === 204 ? undefined : await response.json();
  if (!response.ok) throw new SessionError(response.status, (reply as { readonly message: string }).message);
  return reply as T;
}
