import type {
  CodeView,
  CredentialView,
  HoldingView,
  IdentityView,
  RightsView,
  UserView,
} from '#proto/api/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { Credential, User } from '#proto/types/access/login.ts';
import { includesRights, type Rights } from '#proto/types/access/rights.ts';
import { timestamp } from '../../api/convert/time.ts';
import { makerOfCredential, tokenOf } from '../../projects/makers.ts';
import type { StoreView } from '../../store/view.ts';
import { type NewCredential, rightsOf } from './callers.ts';
import { isHeldBy, socketsOf } from './holdings.ts';
import { limitedByMaker } from './maker-rights.ts';
import { credentialsWhere, isKept, isLogin, type Minted } from './rows.ts';

/* The replies of the routes under /shoal/access. Only CodeView and NewSessionView have a secret. */

const NO_RIGHTS: Rights = { isAdministrator: false, grants: [] };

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
    ...rightsView(rightsOf(view, row) ?? NO_RIGHTS),
    Origin: isLogin(row) ? row.origin : makerOfCredential(view, row).name,
    ...(row.address !== undefined && { Address: row.address }),
    CreatedAt: timestamp(row.createdAtMs),
    ExpiresAt: timestamp(row.expiresAtMs),
  };
}

/** Returns what ends with a person, without the logins of their tokens. */
export function holdingViews(view: StoreView, name: string, nowMs: number): HoldingView[] {
  const viewOf = (
    Kind: HoldingView['Kind'],
    Name: string,
    own: Rights,
    present = NO_RIGHTS,
  ): HoldingView => ({
    ...{ Kind, Name, ...rightsView(own) },
    Limited: !includesRights(present, own),
  });
  const isListed = (row: Credential): boolean =>
    isKept(row, nowMs) && isHeldBy(view, name, row) && !(isLogin(row) && tokenOf(view, row));
  return [
    ...credentialsWhere(view, isListed).map((row) => {
      const present = rightsOf(view, row);
      return viewOf(row.kind, row.name, row.rights ?? present ?? NO_RIGHTS, present);
    }),
    ...socketsOf(view, name).map(({ spec, rights, maker }) =>
      viewOf('socket', spec.name, rights, limitedByMaker(view, rights, maker)),
    ),
  ];
}

export function codeView({ code, credential }: Minted, address: string): CodeView {
  const { id, name, expiresAtMs } = credential;
  return { ID: id, Name: name, Code: code, ExpiresAt: timestamp(expiresAtMs), Address: address };
}
