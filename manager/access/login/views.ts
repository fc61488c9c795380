import type { Caller } from '#proto/types/access/caller.ts';
import type { AccessPort, Credential, User } from '#proto/types/access/login.ts';
import type { Rights, Role } from '#proto/types/access/rights.ts';
import { timestamp } from '../../api/convert/time.ts';
import type { StoreView } from '../../store/view.ts';
import { type NewCredential, rightsOf } from './callers.ts';
import type { Minted } from './rows.ts';

/* The replies of the routes under /shoal/access. Only CodeView and NewSessionView have a secret. */

export interface RightsView {
  readonly Administrator: boolean;
  readonly Grants: readonly { readonly Project: string; readonly Role: Role }[];
}

export interface IdentityView extends RightsView {
  readonly Name: string;
  /** Empty on the daemon's own listeners. */
  readonly Credential: string;
  readonly Project?: string;
  readonly ExpiresAt?: string;
}

export interface LoginView extends IdentityView {
  /** The client's certificate and the root of the users' authority, in PEM. */
  readonly Certificate: string;
  readonly Authority: string;
  /** The port may show a certificate of a public authority. */
  readonly HasPublicCertificate: boolean;
}

/** What the login page may know. */
export interface SessionView {
  readonly SingleSignOn: boolean;
  readonly Identity?: IdentityView;
}

export interface NewSessionView extends IdentityView {
  /** Must accompany the cookie in each request. */
  readonly Key: string;
}

export interface UserView extends RightsView {
  readonly Name: string;
  readonly HasPassword: boolean;
  readonly CreatedAt: string;
}

export interface CredentialView extends RightsView {
  readonly ID: string;
  readonly Kind: Credential['kind'];
  readonly Name: string;
  readonly User?: string;
  /** For a login, what was exchanged for it; for a token, its creator. */
  readonly Origin: string;
  readonly CreatedAt: string;
  readonly ExpiresAt: string;
}

/** A new token, invitation or link. */
export interface CodeView {
  readonly ID: string;
  readonly Name: string;
  readonly Code: string;
  readonly ExpiresAt: string;
  /** The argument of `shoal login`. */
  readonly Address: string;
}

export interface ManagerPortView {
  readonly Hostname: string;
  readonly Address: string;
  /** `unreachable`: the answering manager gets no connection, and the node has reported no reason. */
  readonly State: 'listening' | 'failed' | 'unreachable';
  readonly Message?: string;
}

export interface PortView {
  readonly Enabled: boolean;
  readonly Port?: number;
  readonly Hosts?: readonly string[];
  readonly Source?: AccessPort['source'];
  readonly Secret?: string;
  readonly Fingerprint?: string;
  /** The root of the users' authority, in PEM. */
  readonly Authority?: string;
  readonly Managers: readonly ManagerPortView[];
}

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
