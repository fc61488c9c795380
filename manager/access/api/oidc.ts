import type { LoginView } from '#proto/api/access.ts';
import { type Answer, implement } from '#proto/api/routes.ts';
import type { ClaimView, ProviderView, RuleView } from '#proto/api/single-sign-on.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiHandler, type ApiRequest, emptyReply, json, type Reply } from '#proto/http/types.ts';
import type { ClaimValue, SsoProvider, TrustRule } from '#proto/types/access/oidc.ts';
import { timestamp } from '../../api/convert/time.ts';
import type { Handlers } from '../../api/handlers.ts';
import { noteRoles } from '../audit/roles.ts';
import { bodyOf } from '../login/bodies.ts';
import { keyHolder } from '../login/clients.ts';
import { rightsView } from '../login/views.ts';
import {
  codeBody,
  deviceBody,
  groupBody,
  jobBody,
  providerBody,
  ruleBody,
  startBody,
} from '../oidc/bodies.ts';
import type { Oidc } from '../oidc/oidc.ts';
import { requireProvider } from '../oidc/rows.ts';
import { weaknessOf } from '../oidc/weak-rules.ts';
import type { AccessManager } from './manager.ts';

interface OidcHandlers extends Pick<Handlers<AccessManager>, 'reads'> {
  writes<Own extends Reply>(handle: (oidc: Oidc, request: ApiRequest) => Promise<Own>): ApiHandler<Own>;
}

/** Returns the routes of single sign-on and of trusted CI jobs. */
export function oidcRoutes({ reads, writes }: Handlers<AccessManager>): Route[] {
  const handlers: OidcHandlers = {
    reads,
    writes: (handle) => writes(async ({ control }, request) => handle(await control.oidc(), request)),
  };
  return [...providerRoutes(handlers), ...ruleRoutes(handlers), ...loginRoutes(handlers)];
}

function providerRoutes({ reads, writes }: OidcHandlers): Route[] {
  return [
    implement(
      'GET /shoal/access/sso',
      reads((view) => json(providerView(requireProvider(view)))),
    ),
    implement(
      'POST /shoal/access/sso',
      writes(async ({ provider }, request) => {
        const body = await bodyOf(request, providerBody);
        request.note({ object: body.issuer });
        await provider.set(body);
        return emptyReply();
      }),
    ),
    implement(
      'DELETE /shoal/access/sso',
      writes(async ({ provider }) => {
        await provider.remove();
        return emptyReply();
      }),
    ),
    implement(
      'POST /shoal/access/sso/groups',
      writes(async ({ provider }, request) => {
        const { group, ...change } = await bodyOf(request, groupBody);
        request.note({ object: group });
        const rights = await provider.changeGroup(group, change);
        noteRoles(request, rights);
        return json(rightsView(rights));
      }),
    ),
  ];
}

function ruleRoutes({ reads, writes }: OidcHandlers): Route[] {
  return [
    implement(
      'GET /shoal/access/trust',
      reads((view) =>
        json(
          [...view.trustRules.all()]
            .sort((a, b) => a.id.localeCompare(b.id))
            .map((rule) => ruleView(rule, weaknessOf(view, rule))),
        ),
      ),
    ),
    implement(
      'POST /shoal/access/trust',
      writes(async ({ rules }, request) => {
        const body = await bodyOf(request, ruleBody);
        const { rule, weakness } = await rules.add(body);
        request.note({ object: body.id });
        noteRoles(request, rule.rights);
        return json({ Audience: rule.audience, ...(weakness && { Warning: weakness }) }, 201);
      }),
    ),
    implement(
      'DELETE /shoal/access/trust/{name}',
      writes(async ({ rules }, { ref }) => {
        await rules.remove(ref);
        return emptyReply();
      }),
    ),
  ];
}

function loginRoutes({ writes }: OidcHandlers): Route[] {
  return [
    implement(
      'POST /shoal/access/login/sso/start',
      writes(async ({ people }, request) => {
        const { isDevice = false } = await bodyOf(request, startBody);
        return json(await (isDevice ? people.startDevice() : people.startCode()));
      }),
    ),
    implement(
      'POST /shoal/access/login/sso/code',
      writes(async ({ people }, request) => {
        const { query, checks, ...key } = await bodyOf(request, codeBody);
        return loggedIn(
          request,
          await people.byCode({ query, checks }, keyHolder(key, request.caller.address), request.note),
        );
      }),
    ),
    implement(
      'POST /shoal/access/login/sso/device',
      writes(async ({ people }, request) => {
        const { deviceCode, ...key } = await bodyOf(request, deviceBody);
        const answer = await people.byDevice(
          deviceCode,
          keyHolder(key, request.caller.address),
          request.note,
        );
        return 'Waiting' in answer ? json(answer, 202) : loggedIn(request, answer);
      }),
    ),
    implement(
      'POST /shoal/access/login/ci',
      writes(async ({ jobs }, request) =>
        loggedIn(request, await jobs.logIn(await bodyOf(request, jobBody), request.note)),
      ),
    ),
  ];
}

function loggedIn({ note }: ApiRequest, login: LoginView): Answer<'POST /shoal/access/login/sso/code'> {
  note({ credential: login.Credential });
  return json(login);
}

/* The replies of the routes of single sign-on and of trusted jobs. None has the client's secret. */

function providerView(provider: SsoProvider): ProviderView {
  return {
    Issuer: provider.issuer,
    HasAuthority: provider.ca !== undefined,
    ClientID: provider.clientId,
    HasClientSecret: Boolean(provider.clientSecret),
    RedirectUri: provider.redirectUri,
    Scopes: provider.scopes,
    NameClaim: provider.nameClaim,
    GroupsClaim: provider.groupsClaim,
    LifetimeSeconds: provider.loginMs / 1_000,
    Groups: provider.groups.map(({ group, rights }) => ({ Group: group, ...rightsView(rights) })),
  };
}

function ruleView(rule: TrustRule, weakness: string | undefined): RuleView {
  return {
    Name: rule.id,
    Issuer: rule.issuer,
    HasAuthority: rule.ca !== undefined,
    Audience: rule.audience,
    Repository: claimView(rule.repository),
    Conditions: rule.conditions.map(claimView),
    ...rightsView(rule.rights),
    CreatedAt: timestamp(rule.createdAtMs),
    ...(weakness && { Warning: weakness }),
  };
}

function claimView({ claim, value }: ClaimValue): ClaimView {
  return { Claim: claim, Value: value };
}
