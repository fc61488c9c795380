import type { CodeView, IdentityView, WhoamiView } from '#proto/api/access.ts';
import { implement } from '#proto/api/routes.ts';
import { invalid } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import {
  type ApiHandler,
  type ApiRequest,
  boolQuery,
  emptyReply,
  json,
  type Reply,
} from '#proto/http/types.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { Handlers } from '../../api/handlers.ts';
import { type ClusterApiModules, requireManager } from '../../api/manager.ts';
import type { StoreView } from '../../store/view.ts';
import { noteRoles } from '../audit/roles.ts';
import {
  bodyOf,
  creationBody,
  enableBody,
  handOverBody,
  invitationBody,
  type LoginProof,
  loginBody,
  passwordBody,
  renewalBody,
  rightsBody,
} from '../login/bodies.ts';
import { ownerCheck } from '../login/callers.ts';
import { keyHolder, type LoginClient } from '../login/clients.ts';
import type { Logins } from '../login/logins.ts';
import { loginAddressOf, portAddressesOf, portStatus, sshAddressesOf } from '../login/port-status.ts';
import { credentialsWhere, isKept, type Minted } from '../login/rows.ts';
import { requireUser } from '../login/users.ts';
import { codeView, credentialView, holdingViews, identityView, userView } from '../login/views.ts';
import type { AccessManager } from './manager.ts';

type Modules = Pick<ClusterApiModules<AccessManager>, 'manager' | 'clock'>;

/** Like `Handlers<AccessManager>`, but with the whole store for every caller: users and credentials belong to no project. */
interface AccessHandlers {
  reads<Own extends Reply>(
    handle: (view: StoreView, request: ApiRequest) => Promise<Own> | Own,
  ): ApiHandler<Own>;
  writes<Own extends Reply>(handle: (logins: Logins, request: ApiRequest) => Promise<Own>): ApiHandler<Own>;
  shown(minted: Minted): CodeView;
}

/** Returns the logins of this manager, for the handlers of `writes`. */
export function loginsOf(modules: Pick<Modules, 'manager'>): Logins {
  return requireManager(modules).control.logins;
}

/** Returns the routes of the HTTPS port, of users and of credentials. */
export function accessRoutes({ reads, writes }: Handlers<AccessManager>, modules: Modules): Route[] {
  const view = (): StoreView => requireManager(modules).store.view();
  const handlers: AccessHandlers = {
    reads: (handle) => reads((_scoped, request) => handle(view(), request)),
    writes: (handle) => writes((_scoped, request) => handle(loginsOf(modules), request)),
    shown: (minted) => codeView(minted, loginAddressOf(view())),
  };
  return [
    ...portRoutes(handlers),
    ...loginRoutes(handlers, view),
    ...userRoutes(handlers),
    ...holdingRoutes(handlers, modules),
    ...credentialRoutes(handlers, modules),
  ];
}

function portRoutes({ reads, writes, shown }: AccessHandlers): Route[] {
  return [
    implement(
      'GET /shoal/access/port',
      reads(async (view) => json(await portStatus(view))),
    ),
    implement(
      'POST /shoal/access/port/enable',
      writes(async (logins, request) => {
        const invitation = await logins.enable(await bodyOf(request, enableBody));
        return json(invitation ? { Invitation: shown(invitation) } : {});
      }),
    ),
    implement(
      'POST /shoal/access/port/disable',
      writes(async (logins) => {
        await logins.disable();
        return emptyReply();
      }),
    ),
  ];
}

function loginRoutes({ reads, writes }: AccessHandlers, view: () => StoreView): Route[] {
  return [
    implement(
      'POST /shoal/access/login',
      writes(async (logins, request) => {
        const body = await bodyOf(request, loginBody);
        const login = await logIn(logins, body, keyHolder(body, request.caller.address), request, view());
        request.note({ user: login.Name, credential: login.Credential });
        return json(login);
      }),
    ),
    implement(
      'GET /shoal/access/whoami',
      reads((current, { caller, query }) => {
        const managers = boolQuery(query, 'managers') && {
          Managers: portAddressesOf(current),
          ...(caller.rights.isAdministrator && { SshAddresses: sshAddressesOf(current) }),
        };
        const cluster = boolQuery(query, 'cluster') && clusterIdentity(current);
        return json({
          ...identityView(caller, current.credentials.get(caller.credential)),
          ...managers,
          ...cluster,
        });
      }),
    ),
    implement(
      'POST /shoal/access/credentials/{id}/renew',
      writes(async (logins, request) => {
        const { publicKey } = await bodyOf(request, renewalBody);
        const login = await logins.renew(request.ref, publicKey, request.caller);
        request.note({ object: `certificate ${login.Credential} of ${login.Name}` });
        return json(login);
      }),
    ),
    implement(
      'POST /shoal/access/password',
      writes(async (logins, request) => {
        const { current, next } = await bodyOf(request, passwordBody);
        await logins.changePassword(request.caller, current, next);
        return emptyReply();
      }),
    ),
  ];
}

function clusterIdentity({ cluster }: StoreView): Pick<WhoamiView, 'Cluster'> {
  if (cluster === undefined) return {};
  const Name = swarmSettingsOf(cluster.spec).clusterName;
  return { Cluster: { ID: cluster.id, ...(Name && { Name }), ...(cluster.isTrial && { Trial: true }) } };
}

/** Logs a client in with the one proof that it has given. */
export async function logIn<Given>(
  logins: Logins,
  { user, password, invitation, token }: LoginProof,
  client: LoginClient<Given>,
  { note, caller }: ApiRequest,
  { users }: StoreView,
): Promise<IdentityView & Given> {
  if ([user, invitation, token].filter((each) => each !== undefined).length > 1)
    throw invalid('expected only one of User, Invitation and Token');
  if (token !== undefined) return await logins.byToken(token, client);
  if (invitation !== undefined) return await logins.byInvitation(invitation, password, client);
  // An unknown name may be a password in the wrong field.
  if (user !== undefined && users.get(user) !== undefined) note({ user });
  return await logins.byPassword(user ?? '', password ?? '', client, caller.address);
}

function userRoutes({ reads, writes, shown }: AccessHandlers): Route[] {
  return [
    implement(
      'GET /shoal/access/users',
      reads(({ users }) => json([...users.all()].map(userView))),
    ),
    implement(
      'GET /shoal/access/users/{name}',
      reads((view, { ref }) => json(userView(requireUser(view, ref)))),
    ),
    implement(
      'POST /shoal/access/users',
      writes(async ({ users }, request) => {
        const body = await bodyOf(request, creationBody);
        request.note({ object: body.name });
        const invitation = await users.create(body.name, body, body, request.caller);
        noteRoles(request, { isAdministrator: body.isAdministrator ?? false, grants: body.grants ?? [] });
        return json(shown(invitation), 201);
      }),
    ),
    implement(
      'POST /shoal/access/users/{name}/roles',
      writes(async ({ users }, request) => {
        const user = await users.changeRights(request.ref, await bodyOf(request, rightsBody));
        noteRoles(request, user.rights);
        return json(userView(user));
      }),
    ),
    implement(
      'POST /shoal/access/users/{name}/invite',
      writes(async ({ users }, request) =>
        json(
          shown(await users.invite(request.ref, await bodyOf(request, invitationBody), request.caller)),
          201,
        ),
      ),
    ),
    implement(
      'DELETE /shoal/access/users/{name}',
      writes(async ({ users }, { ref }) => {
        await users.remove(ref);
        return emptyReply();
      }),
    ),
  ];
}

function holdingRoutes({ reads, writes }: AccessHandlers, { clock }: Modules): Route[] {
  return [
    implement(
      'GET /shoal/access/users/{name}/holdings',
      reads((view, { ref }) => json(holdingViews(view, ref, clock.wallMs()))),
    ),
    implement(
      'POST /shoal/access/users/{name}/hand-over',
      writes(async ({ users }, request) => {
        const { to } = await bodyOf(request, handOverBody);
        await users.handOver(request.ref, to);
        request.note({ object: `${request.ref} to ${to}` });
        return emptyReply();
      }),
    ),
  ];
}

function credentialRoutes({ reads, writes, shown }: AccessHandlers, { clock }: Modules): Route[] {
  return [
    implement(
      'POST /shoal/access/tokens',
      writes(async (logins, request) => {
        const { isAdministrator = false, grants = [], ...body } = await bodyOf(request, creationBody);
        request.note({ object: body.name });
        const token = await logins.createToken(
          { ...body, rights: { isAdministrator, grants } },
          request.caller,
        );
        request.note({ object: token.credential.name });
        noteRoles(request, { isAdministrator, grants });
        return json(shown(token), 201);
      }),
    ),
    implement(
      'GET /shoal/access/credentials',
      reads((view, { caller }) => {
        const kept = credentialsWhere(view, ownerCheck(view, caller)).filter((row) =>
          isKept(row, clock.wallMs()),
        );
        return json(kept.sort((a, b) => a.version - b.version).map((row) => credentialView(view, row)));
      }),
    ),
    implement(
      'DELETE /shoal/access/credentials/{id}',
      writes(async (logins, request) => {
        const { kind, id, name } = await logins.revoke(request.ref, request.caller);
        request.note({ object: `${kind} ${id} of ${name}` });
        return emptyReply();
      }),
    ),
  ];
}
