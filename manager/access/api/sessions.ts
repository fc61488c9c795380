import type { IdentityView, NewSessionView, SessionView } from '#proto/api/access.ts';
import { type Answer, implement } from '#proto/api/routes.ts';
import { invalid } from '#proto/base/errors.ts';
import { isAnonymous } from '#proto/http/access.ts';
import type { Route } from '#proto/http/router.ts';
import { sessionCookie } from '#proto/http/session.ts';
import { type ApiRequest, json } from '#proto/http/types.ts';
import { SSO_PROVIDER_ID } from '#proto/types/access/oidc.ts';
import type { Handlers } from '../../api/handlers.ts';
import { type ClusterApiModules, requireManager } from '../../api/manager.ts';
import type { StoreView } from '../../store/view.ts';
import { bodyOf, sessionBody } from '../login/bodies.ts';
import { userOf } from '../login/callers.ts';
import { BROWSER, type SessionSecrets } from '../login/clients.ts';
import { loginAddressOf } from '../login/port-status.ts';
import { codeView, identityView } from '../login/views.ts';
import { redirectBody } from '../oidc/bodies.ts';
import { logIn, loginsOf } from './logins.ts';
import type { AccessManager } from './manager.ts';

type Modules = Pick<ClusterApiModules<AccessManager>, 'manager'>;

/** Returns the routes by which browsers log in and out. */
export function sessionRoutes(handlers: Handlers<AccessManager>, modules: Modules): Route[] {
  const { reads, writes } = handlers;
  const view = (): StoreView => requireManager(modules).store.view();
  return [
    implement(
      'GET /shoal/access/session',
      reads((_scoped, request) => json(sessionView(view(), request))),
    ),
    implement(
      'POST /shoal/access/session',
      writes(async (_scoped, request) => {
        pageOf(request);
        const { link, ...proof } = await bodyOf(request, sessionBody);
        const [logins, browser] = [loginsOf(modules), browserOf(request)];
        if (proof.invitation !== undefined && proof.password === undefined)
          throw invalid('an invitation works only once: choose a password for later logins');
        if (link === undefined) return opened(request, await logIn(logins, proof, browser, request, view()));
        if (Object.keys(proof).length > 0) throw invalid('expected no other proof beside a Link');
        return opened(request, await logins.byLink(link, browser));
      }),
    ),
    implement(
      'DELETE /shoal/access/session',
      writes(async (_scoped, { caller }) => {
        if (view().credentials.get(caller.credential)?.kind !== 'session')
          throw invalid('the request has no session: "shoal credential rm" revokes other credentials');
        await loginsOf(modules).revoke(caller.credential, caller);
        return { kind: 'empty', status: 204, headers: { 'set-cookie': sessionCookie('', 0) } };
      }),
    ),
    implement(
      'POST /shoal/access/links',
      writes(async (_scoped, { caller }) =>
        json(codeView(await loginsOf(modules).createLink(caller), loginAddressOf(view())), 201),
      ),
    ),
    ...singleSignOnRoutes(handlers),
  ];
}

/** The page keeps the checks between the steps, which binds the provider's answer to the browser that has asked. */
function singleSignOnRoutes({ writes }: Handlers<AccessManager>): Route[] {
  return [
    implement(
      'POST /shoal/access/session/sso/start',
      writes(async ({ control }, request) => {
        const page = pageOf(request);
        return json(await (await control.oidc()).people.startCode(page));
      }),
    ),
    implement(
      'POST /shoal/access/session/sso/code',
      writes(async ({ control }, request) => {
        const redirect = { uri: pageOf(request), ...(await bodyOf(request, redirectBody)) };
        return opened(
          request,
          await (await control.oidc()).people.byCode(redirect, browserOf(request), request.note),
        );
      }),
    ),
  ];
}

function browserOf({ caller }: ApiRequest): typeof BROWSER {
  return { ...BROWSER, address: caller.address };
}

function sessionView(view: StoreView, { caller }: ApiRequest): SessionView {
  const SingleSignOn = view.ssoProviders.get(SSO_PROVIDER_ID) !== undefined;
  if (isAnonymous(caller)) return { SingleSignOn };
  const user = view.users.get(userOf(view, caller) ?? '');
  return {
    SingleSignOn,
    Identity: identityView(caller, view.credentials.get(caller.credential)),
    ...(user && { HasPassword: user.secret !== undefined }),
  };
}

/** Returns the address of the console from which a request comes. The port has refused any other `Origin` than its own. */
function pageOf({ headers: { origin } }: ApiRequest): string {
  if (origin === undefined)
    throw invalid('a session needs the header Origin of a browser: programs use a token');
  return `${origin}/`;
}

function opened(
  { note }: ApiRequest,
  { cookie, key, ...identity }: IdentityView & SessionSecrets,
): Answer<'POST /shoal/access/session'> {
  note({ user: identity.Name, credential: identity.Credential });
  const body: NewSessionView = { ...identity, Key: key };
  return {
    kind: 'json',
    status: 200,
    body,
    headers: { 'set-cookie': sessionCookie(cookie, BROWSER.lifetimeMsMax) },
  };
}
