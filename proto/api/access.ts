import type { AccessPort, Credential } from '../types/access/login.ts';
import type { Role } from '../types/access/rights.ts';
import { operation } from './operation.ts';

export const PASSWORD_CHARS_MIN = 12;

export type CodeKind = 'token' | 'invitation' | 'link' | 'session';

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
  /** The client's certificate and the root of the users' CA, in PEM. */
  readonly Certificate: string;
  readonly Authority: string;
  /** The port may show a certificate of a public CA. */
  readonly HasPublicCertificate: boolean;
  /** HOST:PORT of the port's hosts and of all managers. */
  readonly Managers?: readonly string[];
}

export interface WhoamiView extends IdentityView {
  /** HOST:PORT of the port's hosts and of all managers. */
  readonly Managers?: readonly string[];
  /** For an administrator: the managers' labels `shoal.ssh`. */
  readonly SshAddresses?: readonly string[];
  /** With `cluster`. */
  readonly Cluster?: ClusterIdentityView;
}

export interface ClusterIdentityView {
  readonly ID: string;
  /** The swarm's label `shoal.cluster.name`. */
  readonly Name?: string;
  readonly Trial?: boolean;
}

/** What the login page may know. */
export interface SessionView {
  readonly SingleSignOn: boolean;
  readonly Identity?: IdentityView;
  /** Absent unless the caller is a user. */
  readonly HasPassword?: boolean;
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
  /** For a login, what was exchanged for it; for a token or an invitation, its maker. */
  readonly Origin: string;
  /** The IP address from which a user has made a login. Absent for logins from before 0.7.0. */
  readonly Address?: string;
  readonly CreatedAt: string;
  readonly ExpiresAt: string;
}

/** A credential or a task socket that ends with a user. It has these roles as far as the user has them. */
export interface HoldingView extends RightsView {
  readonly Kind: Credential['kind'] | 'socket';
  /** For a socket, the name of its service. */
  readonly Name: string;
  /** The user lacks some of the roles. */
  readonly Limited: boolean;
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
  /** `unreachable`: the responding manager gets no connection, and the node has reported no reason. */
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
  /** The root of the users' CA, in PEM. */
  readonly Authority?: string;
  readonly Managers: readonly ManagerPortView[];
}

export interface RightsJson {
  readonly Administrator?: boolean;
  readonly Grants?: RightsView['Grants'];
}

export interface RightsChangeJson extends RightsJson {
  readonly RemoveProjects?: readonly string[];
}

/** A new user or token. */
export interface CreationJson extends RightsJson {
  readonly Name: string;
  readonly LifetimeSeconds?: number;
}

export interface PortJson {
  readonly Port?: number;
  readonly Hosts?: readonly string[];
  /** Where the port's certificate comes from. */
  readonly Source?: 'authority' | 'acme' | 'secret';
  readonly Secret?: string;
  /** The administrator who gets the invitation. */
  readonly User?: string;
}

/** `User` and `Password`, an `Invitation` with the new `Password`, or a `Token`. */
export interface ProofJson {
  readonly User?: string;
  readonly Password?: string;
  readonly Invitation?: string;
  readonly Token?: string;
}

/** The key that a login certifies. With `Project`, the login is limited to that. */
export interface KeyJson {
  readonly PublicKey: string;
  readonly Project?: string;
}

export const ACCESS_ROUTES = {
  /** Returns the settings of the HTTPS port, and whether each manager listens. */
  'GET /shoal/access/port': operation<{ reply: PortView }>('administer'),
  /** Turns the HTTPS port on, or changes it. Returns an invitation if no administrator can log in. */
  'POST /shoal/access/port/enable': operation<{ body: PortJson; reply: { readonly Invitation?: CodeView } }>(
    'administer',
  ),
  /** Turns the HTTPS port off. Users and credentials stay. */
  'POST /shoal/access/port/disable': operation('administer'),
  /** Certifies a key in exchange for a proof. */
  'POST /shoal/access/login': operation<{ body: KeyJson & ProofJson; reply: LoginView }>('login'),
  /** Returns the name and the roles of the caller; with `managers`, also where the managers are. */
  'GET /shoal/access/whoami': operation<{
    query: { managers?: boolean; cluster?: boolean };
    reply: WhoamiView;
  }>('account'),
  /** Replaces the caller’s password, and ends the user’s other logins. */
  'POST /shoal/access/password': operation<{ body: { Password: string; NewPassword: string } }>('account'),
  /** Lists the users with their roles. */
  'GET /shoal/access/users': operation<{ reply: readonly UserView[] }>('administer'),
  /** Returns a user. */
  'GET /shoal/access/users/{name}': operation<{ reply: UserView }>('administer'),
  /** Creates a user, and returns an invitation. */
  'POST /shoal/access/users': operation<{ body: CreationJson; reply: CodeView }>('administer'),
  /** Grants or revokes roles of a user, and returns the user. */
  'POST /shoal/access/users/{name}/roles': operation<{ body: RightsChangeJson; reply: UserView }>(
    'administer',
  ),
  /** Returns a new invitation. With `Reset`, the user’s password and credentials end. */
  'POST /shoal/access/users/{name}/invite': operation<{
    body: { LifetimeSeconds?: number; Reset?: boolean };
    reply: CodeView;
  }>('administer'),
  /** Lists what ends with a user, or with a person `sso:NAME`. The user may be removed already. */
  'GET /shoal/access/users/{name}/holdings': operation<{ reply: readonly HoldingView[] }>('administer'),
  /** Gives the tokens and task sockets that a user has made to the user `To`, who must have their roles. */
  'POST /shoal/access/users/{name}/hand-over': operation<{ body: { To: string } }>('administer'),
  /** Removes a user, or a person `sso:NAME`, and ends their logins, tokens, invitations and task sockets. */
  'DELETE /shoal/access/users/{name}': operation('administer'),
  /** Creates a token with at most the caller’s roles. Only this reply contains it. */
  'POST /shoal/access/tokens': operation<{ body: CreationJson; reply: CodeView }>('account'),
  /** Lists the caller’s logins, tokens and invitations; for an administrator, all. */
  'GET /shoal/access/credentials': operation<{ reply: readonly CredentialView[] }>('account'),
  /** Revokes a credential by its id, or a token by its name. */
  'DELETE /shoal/access/credentials/{id}': operation('account'),
  /** Certifies the key of a user’s login for 30 more days, also after its end. Not on the HTTPS port. */
  'POST /shoal/access/credentials/{id}/renew': operation<{ body: { PublicKey: string }; reply: LoginView }>(
    'administer',
  ),
  /** Returns whether the cluster has single sign-on, and the caller’s `Identity` if it is logged in. */
  'GET /shoal/access/session': operation<{ reply: SessionView }>('login'),
  /** Sets a session’s cookie and returns its key, in exchange for a proof or the code of a link. */
  'POST /shoal/access/session': operation<{ body: ProofJson & { Link?: string }; reply: NewSessionView }>(
    'login',
  ),
  /** Ends the caller’s session, and removes its cookie. */
  'DELETE /shoal/access/session': operation('account'),
  /** Returns a `Code` that logs one browser in as the caller, within 10 minutes. */
  'POST /shoal/access/links': operation<{ reply: CodeView }>('account'),
};
