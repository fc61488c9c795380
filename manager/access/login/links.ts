import { DAY_MS } from '#proto/base/duration.ts';
import { refused } from '#proto/base/errors.ts';
import { unauthenticated } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { Credential } from '#proto/types/access/login.ts';
import type { StoreView } from '../../store/view.ts';
import type { LoginFields } from './callers.ts';
import { additionOf, type LoginModules, type Minted, mint, originOf, requirePort } from './rows.ts';

/* A link is a code that logs one browser in as its creator. The session ends with the creator's credential. */

const LINK_MS = 10 * 60_000;
/** The `origin` of what comes from the daemon's own listeners, whose caller has no credential. */
const SOCKET = 'socket';

export function createLink(caller: Caller, { store, clock, random, mutex }: LoginModules): Promise<Minted> {
  return mutex.run(async () => {
    const view = store.view();
    const port = requirePort(view);
    const expiresAtMs = clock.wallMs() + LINK_MS;
    const minted = mint({ ...creatorOf(view, caller), kind: 'link', expiresAtMs }, port, random);
    await store.update({ changes: additionOf(view, minted.credential) });
    return minted;
  });
}

/** Returns the session for which a link is exchanged. */
export function loginOfLink(view: StoreView, link: Credential, nowMs: number): LoginFields {
  const lastMs = nowMs + DAY_MS;
  if (link.origin === SOCKET) return { ...identityOf(link), origin: SOCKET, expiresAtMs: lastMs };
  const creator = view.credentials.get(link.origin.split('/')[1] ?? '');
  if (creator === undefined || creator.expiresAtMs <= nowMs) throw unauthenticated();
  // A revocation ends only what names the credential itself, so all that stems from a token names the token.
  const origin = creator.origin.startsWith('token/') ? creator.origin : link.origin;
  return { ...identityOf(link), origin, expiresAtMs: Math.min(creator.expiresAtMs, lastMs) };
}

function creatorOf(view: StoreView, caller: Caller): Omit<LoginFields, 'expiresAtMs'> {
  const { name, credential, rights } = caller;
  if (credential === '' && rights.isAdministrator) return { name, rights, origin: SOCKET };
  const row = view.credentials.get(credential);
  if (row?.kind === 'certificate' || row?.kind === 'token')
    return { ...identityOf(row), origin: originOf(row) };
  throw refused(
    `${name} cannot log a browser in: that needs "shoal login", a token, or the Unix socket of a manager`,
  );
}

function identityOf({
  name,
  user,
  rights,
  external,
  project,
}: Credential): Omit<LoginFields, 'origin' | 'expiresAtMs'> {
  return {
    name,
    ...(user !== undefined && { user }),
    ...(rights && { rights }),
    ...(external && { external }),
    ...(project !== undefined && { project }),
  };
}
