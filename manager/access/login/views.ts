import type { CodeView, CredentialView, IdentityView, RightsView, UserView } from '#proto/api/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { Credential, User } from '#proto/types/access/login.ts';
import type { Rights } from '#proto/types/access/rights.ts';
import { timestamp } from '../../api/convert/time.ts';
import type { StoreView } from '../../store/view.ts';
import { type NewCredential, rightsOf } from './callers.ts';
import type { Minted } from './rows.ts';

/* The replies of the routes under /shoal/access. Only CodeView and NewSessionView have a secret. */

export function rightsView({ isAdministrator, grants }: Rights): RightsView {
  return {
    Administrator: isAdministrator,
    Grants: grants.map(({ project, role }) => ({ Project: project, Role: role })),
  };
}

export function identityView(caller: Caller, credential: NewCredential | undefined): IdentityView {
  return {
    Name: caller.name,
    Credential: caller.credential,
    ...rightsView(caller.rights),
    ...(caller.project !== undefined && { Project: caller.project }),
    ...(credential && { ExpiresAt: timestamp(credential.expiresAtMs) }),
  };
}

export function userView({ id, rights, secret, createdAtMs }: User): UserView {
  return {
    Name: id,
    ...rightsView(rights),
    HasPassword: secret !== undefined,
    CreatedAt: timestamp(createdAtMs),
  };
}

export function credentialView(view: StoreView, row: Credential): CredentialView {
  return {
    ID: row.id,
    Kind: row.kind,
    Name: row.name,
    ...(row.user !== undefined && { User: row.user }),
    ...rightsView(rightsOf(view, row) ?? { isAdministrator: false, grants: [] }),
    Origin: row.origin,
    CreatedAt: timestamp(row.createdAtMs),
    ExpiresAt: timestamp(row.expiresAtMs),
  };
}

export function codeView({ code, credential }: Minted, address: string): CodeView {
  const { id, name, expiresAtMs } = credential;
  return { ID: id, Name: name, Code: code, ExpiresAt: timestamp(expiresAtMs), Address: address };
}
