import { type Route, route } from '#proto/http/router.ts';
import { type ApiHandler, type ApiRequest, emptyReply, json, type Reply } from '#proto/http/types.ts';
import type { Handlers } from '../../api/handlers.ts';
import { noteRoles } from '../audit/roles.ts';
import { bodyOf } from '../login/bodies.ts';
import { keyHolder } from '../login/clients.ts';
import { type LoginView, rightsView } from '../login/views.ts';
import { codeBody, deviceBody, groupBody, jobBody, providerBody, ruleBody, startBody } from './bodies.ts';
import type { Oidc } from './oidc.ts';
import { requireProvider } from './rows.ts';
import { providerView, ruleView } from './views.ts';

interface OidcHandlers extends Pick<Handlers, 'reads'> {
  writes(handle: (oidc: Oidc, request: ApiRequest) => Promise<Reply>): ApiHandler;
}

/** Returns the routes of single sign-on and of trusted CI jobs. */
export function oidcRoutes({ reads, writes }: Handlers): Route[] {
  const handlers: OidcHandlers = {
    reads,
    writes: (handle) => writes(async ({ control }, request) => handle(await control.oidc(), request)),
  };
  return [...providerRoutes(handlers), ...ruleRoutes(handlers), ...loginRoutes(handlers)];
}

function providerRoutes({ reads, writes }: OidcHandlers): Route[] {
  return [
    route(
      'GET /shoal/access/sso',
      'administer',
      reads((view) => json(providerView(requireProvider(view)))),
      'Returns the provider of single sign-on, and the roles of its groups.',
    ),
    route(
      'POST /shoal/access/sso',
      'administer',
      writes(async ({ provider }, request) => {
        const body = await bodyOf(request, providerBody);
        request.note({ object: body.issuer });
        await provider.set(body);
        return emptyReply();
      }),
      'Sets the provider of single sign-on, if it answers.',
    ),
    route(
      'DELETE /shoal/access/sso',
      'administer',
      writes(async ({ provider }) => {
        await provider.remove();
        return emptyReply();
      }),
      'Removes the provider, with the roles of its groups and its logins.',
    ),
    route(
      'POST /shoal/access/sso/groups',
      'administer',
      writes(async ({ provider }, request) => {
        const { group, ...change } = await bodyOf(request, groupBody);
        request.note({ object: group });
        const rights = await provider.changeGroup(group, change);
        noteRoles(request, rights);
        return json(rightsView(rights));
      }),
      'Grants or revokes roles of a `Group`, and returns its roles.',
    ),
  ];
}

function ruleRoutes({ reads, writes }: OidcHandlers): Route[] {
  return [
    route(
      'GET /shoal/access/trust',
      'administer',
      reads(({ trustRules }) =>
        json([...trustRules.all()].sort((a, b) => a.id.localeCompare(b.id)).map(ruleView)),
      ),
      'Lists the rules for CI jobs.',
    ),
    route(
      'POST /shoal/access/trust',
      'administer',
      writes(async ({ rules }, request) => {
        const body = await bodyOf(request, ruleBody);
        const rule = await rules.add(body);
        request.note({ object: body.id });
        noteRoles(request, rule.rights);
        return json({ Audience: rule.audience }, 201);
      }),
      'Adds a rule that gives roles to the CI jobs of a repository, and returns its audience.',
    ),
    route(
      'DELETE /shoal/access/trust/{name}',
      'administer',
      writes(async ({ rules }, { ref }) => {
        await rules.remove(ref);
        return emptyReply();
      }),
      'Removes a rule, and ends the logins of its jobs.',
    ),
  ];
}

function loginRoutes({ writes }: OidcHandlers): Route[] {
  return [
    route(
      'POST /shoal/access/login/sso/start',
      'login',
      writes(async ({ people }, request) => {
        const { isDevice = false } = await bodyOf(request, startBody);
        return json(await (isDevice ? people.startDevice() : people.startCode()));
      }),
      'Starts a code flow at the provider; with `Device`, a device flow.',
    ),
    route(
      'POST /shoal/access/login/sso/code',
      'login',
      writes(async ({ people }, request) => {
        const { query, checks, ...key } = await bodyOf(request, codeBody);
        return loggedIn(request, await people.byCode({ query, checks }, keyHolder(key), request.note));
      }),
      'Certifies `PublicKey` in exchange for the `Query` of the provider’s redirect and the `Checks` of the start.',
    ),
    route(
      'POST /shoal/access/login/sso/device',
      'login',
      writes(async ({ people }, request) => {
        const { deviceCode, ...key } = await bodyOf(request, deviceBody);
        const answer = await people.byDevice(deviceCode, keyHolder(key), request.note);
        return 'Waiting' in answer ? json(answer, 202) : loggedIn(request, answer);
      }),
      'Certifies `PublicKey` in exchange for a confirmed `DeviceCode`. Status 202: not confirmed yet.',
    ),
    route(
      'POST /shoal/access/login/ci',
      'login',
      writes(async ({ jobs }, request) =>
        loggedIn(request, await jobs.logIn(await bodyOf(request, jobBody), request.note)),
      ),
      'Certifies `PublicKey` for 15 minutes in exchange for the `Token` of a CI job.',
    ),
  ];
}

function loggedIn({ note }: ApiRequest, login: LoginView): Reply {
  note({ credential: login.Credential });
  return json(login);
}
