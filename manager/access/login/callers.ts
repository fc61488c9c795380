import type { CodeKind } from '#proto/api/access.ts';
import { codeDigest, parseCode, sameDigest, sessionDigest } from '#proto/api/login-codes.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { ACCESS_PORT_ID, type Credential } from '#proto/types/access/login.ts';
import { commonRights, type Rights } from '#proto/types/access/rights.ts';
import type { Stored } from '#proto/types/objects.ts';
import { makerOfCredential, tokenOf } from '../../projects/makers.ts';
import type { StoreView } from '../../store/view.ts';
import { externalRights } from './external-rights.ts';
import { limitedByMaker, lossOf } from './maker-rights.ts';

/* Finds the caller that a credential stands for. Nothing is cached, so a change of the store applies to the next request. */

/** What a client has shown: a code, or a certificate whose key it holds. */
export interface Proof extends Pick<Credential, 'kind' | 'id'> {
  readonly digest: string;
}

export type NewCredential = Omit<Credential, keyof Stored>;

/** What a login has, whatever its form. */
export type LoginFields = Omit<NewCredential, 'id' | 'kind' | 'secret'>;

/** Returns undefined if the text is no code of this kind. */
export function proofOfCode(kind: CodeKind, text: string): Proof | undefined {
  const code = parseCode(text);
  return code?.kind === kind ? { kind, id: code.id, digest: codeDigest(text) } : undefined;
}

export function proofOfSession(cookie: string, key: string): Proof | undefined {
  const proof = proofOfCode('session', cookie);
  return proof && { ...proof, digest: sessionDigest(cookie, key) };
}

/** Returns the credential of a proof; undefined if it is wrong, expired or revoked, or the port is off. */
export function credentialOf(
  view: StoreView,
  proof: Proof | undefined,
  nowMs: number,
): Credential | undefined {
  if (proof === undefined || !view.accessPorts.get(ACCESS_PORT_ID)?.isEnabled) return undefined;
  const row = view.credentials.get(proof.id);
  const isValid = row?.kind === proof.kind && sameDigest(row.secret, proof.digest) && row.expiresAtMs > nowMs;
  return isValid ? row : undefined;
}

/** Returns undefined if the credential's user or maker, or the rule that gave its rights, is gone. */
export function callerOf(view: StoreView, credential: NewCredential, address: string): Caller | undefined {
  const { id, name, project } = credential;
  const rights = rightsOf(view, credential);
  if (rights === undefined) return undefined;
  const token = tokenOf(view, credential);
  const loss = token?.rights && lossOf(token.rights, rights, makerOfCredential(view, token));
  return { name, credential: id, address, rights, ...(project !== undefined && { project }), ...loss };
}

export function rightsOf(view: StoreView, credential: NewCredential): Rights | undefined {
  const rights = ownRightsOf(view, credential);
  const token = tokenOf(view, credential);
  return rights && token ? limitedByMaker(view, rights, makerOfCredential(view, token)) : rights;
}

/** Whether the maker of an invitation could still make it. */
export function isBacked(view: StoreView, invitation: Credential): boolean {
  const rights = limitedByMaker(view, ADMINISTRATOR.rights, makerOfCredential(view, invitation));
  return rights?.isAdministrator === true;
}

function ownRightsOf(view: StoreView, { user, rights, external }: NewCredential): Rights | undefined {
  if (external !== undefined) return externalRights(view, external);
  if (user === undefined) return rights;
  const ofUser = view.users.get(user)?.rights;
  return ofUser && rights ? commonRights(ofUser, rights) : ofUser;
}

/** Returns the user who has logged in as this caller; undefined for a token, which must not extend or outlive itself. */
export function userOf(view: StoreView, caller: Caller): string | undefined {
  const row = view.credentials.get(caller.credential);
  return row?.rights === undefined ? row?.user : undefined;
}

/** Whether a caller may see and revoke a credential. */
export function ownerCheck(view: StoreView, caller: Caller): (credential: Credential) => boolean {
  const user = userOf(view, caller);
  return (row) =>
    caller.rights.isAdministrator ||
    row.id === caller.credential ||
    (user !== undefined && row.user === user);
}
