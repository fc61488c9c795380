import type { Header, HttpRoute } from '#proto/types/ingress/route.ts';
import { REQUEST_ID_HEADER, REQUEST_ID_VARIABLE } from '../log-format.ts';
import { onRequest, onResponse } from './first-pass.ts';
import {
  BACKEND_NAME,
  CREDENTIALS_TABLE,
  IS_PLAIN,
  MAPS,
  ofRoute,
  REDIRECT_TO_HTTPS,
  statusPage,
} from './names.ts';
import { errorPageLines, maintenanceRules, type RoutePages } from './pages.ts';
import { found, type Lines, quoted, quotedFormat, subnetAcl } from './syntax.ts';

/* The rules of a route in mode `http`, which admit, refuse or change a request and its answer. */

export const USER_LIST = `users_${BACKEND_NAME}`;

export function routeRules(served: RoutePages): Lines {
  const { route } = served;
  return [
    ...errorPageLines(served.errorPages),
    ...redirectRules(route),
    ...allowRules(route),
    ...maintenanceRules(served),
    ...rateLimitRules(route),
    ...bodyLimitRules(route),
    ...basicAuthRules(route),
    ...forwardAuthRules(route),
    ...stripRules(route),
    ...(route.requestHeaders ?? []).map((header) => onRequest(headerAction(header))),
    ...responseRules(route),
  ];
}

function redirectRules({ https, redirectTo, path }: HttpRoute): Lines {
  const offRule = https === 'off' && onRequest('deny deny_status 404', '{ fe_name https }');
  if (redirectTo === undefined)
    return [offRule, https === 'redirect' && onRequest(REDIRECT_TO_HTTPS, IS_PLAIN)];
  const rest = path === '/' ? '%[pathq]' : quoted(`%[pathq,regsub('${prefixPattern(path)}','')]`);
  return [offRule, onRequest(`redirect location ${quotedFormat(redirectTo)}${rest} code 308`)];
}

/** Matches as many segments as the path has, since a request may spell them in another way. */
function prefixPattern(path: string): string {
  return `^(?:/+[^/?]+){${path.split('/').length - 1}}`;
}

function allowRules({ allow }: HttpRoute): Lines {
  if (allow === undefined) return [];
  return [...subnetAcl('allowed', 'src', allow), onRequest('deny deny_status 403', '!allowed')];
}

/** Only admitted requests count, so a client that sends too many still gets its share. */
function rateLimitRules({ rateLimit }: HttpRoute): Lines {
  if (rateLimit === undefined) return [];
  const { requests, periodMs } = rateLimit;
  const retryAfter = `hdr retry-after ${Math.ceil(periodMs / requests / 1_000)}`;
  const page = `content-type text/plain string ${quoted(statusPage(429))} ${retryAfter}`;
  return [
    `stick-table type ipv6 size 100k expire ${2 * periodMs} store gpc0,gpc0_rate(${periodMs})`,
    // A client of IPv6 can choose any address of its /64.
    onRequest('track-sc0 src,ipmask(32,64)'),
    onRequest(`deny deny_status 429 ${page}`, `{ sc0_gpc0_rate ge ${requests} }`),
    onRequest('sc-inc-gpc0(0)'),
  ];
}

/**
 * HAProxy cannot stop a body midway without a filter in Lua, whose refusals break the connection, so a body needs a length.
 * In HTTP/2, no header announces a body: its first byte does.
 */
function bodyLimitRules({ bodyBytesMax }: HttpRoute): Lines {
  if (bodyBytesMax === undefined) return [];
  const refusal = `deny deny_status 411 content-type text/plain string ${quoted(statusPage(411))}`;
  const mayHaveBody = `{ req.ver 2.0 } !${found('req.hdr(content-length)')}`;
  return [
    // `req.hdr_val` has only 32 bits.
    onRequest('deny deny_status 413', `{ req.hdr(content-length) -m int gt ${bodyBytesMax} }`),
    onRequest(refusal, found('req.hdr(transfer-encoding)')),
    onRequest('wait-for-body time 10s at-least 1', mayHaveBody),
    onRequest(refusal, mayHaveBody, '{ req.body_len gt 0 }'),
  ];
}

/** Hashing a password stops a thread for up to 250 ms, so valid credentials are remembered. New users need a reload, which forgets them. */
function basicAuthRules({ basicAuthSecret }: HttpRoute): Lines {
  if (basicAuthSecret === undefined) return [];
  const isKnown = `{ var(txn.credentials),in_table(${CREDENTIALS_TABLE}) -m bool }`;
  return [
    onRequest(`set-var(txn.credentials) req.fhdr(authorization,1),concat(@${BACKEND_NAME}),sha2(256)`),
    onRequest('auth realm Restricted', `!${isKnown}`, `!{ http_auth(${USER_LIST}) }`),
    onRequest(`track-sc2 var(txn.credentials) table ${CREDENTIALS_TABLE}`, `!${isKnown}`),
  ];
}

/** HAProxy goes on with the next rule if a Lua action fails, so only the action's explicit consent admits a request. */
function forwardAuthRules({ forwardAuth, forwardAuthHeaders = [], timeoutMs, holdMs }: HttpRoute): Lines {
  if (forwardAuth === undefined) return [];
  const names = forwardAuthHeaders.map((name) => name.toLowerCase());
  const spellings = names.map((name) => name.replace(/[-_]/g, '[-_]'));
  const args = [quoted(forwardAuth.path), quoted(`${names.join(',')},`), timeoutMs + holdMs];
  return [
    ...spellings.map((pattern) => onRequest(`del-header ${quoted(`^${pattern}$`)} -m reg`)),
    onRequest(`set-var(txn.auth_route) ${ofRoute(MAPS.authRoutes)}`),
    onRequest(`lua.forward_auth ${args.join(' ')}`, found('var(txn.auth_route)')),
    onRequest('deny deny_status 503', `!${found('var(txn.authorized)')}`),
    `http-response lua.add_auth_cookies if ${found('var(txn.auth_cookies)')}`,
  ];
}

function stripRules({ stripsPath, path }: HttpRoute): Lines {
  if (!stripsPath) return [];
  return [
    onRequest(`replace-path '${prefixPattern(path)}/*(.*)' '/\\1'`),
    onRequest(`set-header x-forwarded-prefix ${quotedFormat(path)}`),
  ];
}

function headerAction({ name, value }: Header): string {
  return value === '' ? `del-header ${quoted(name)}` : `set-header ${quoted(name)} ${quotedFormat(value)}`;
}

function responseRules({ hsts, responseHeaders = [] }: HttpRoute): Lines {
  return [
    onResponse(
      `add-header ${REQUEST_ID_HEADER} %[var(${REQUEST_ID_VARIABLE})]`,
      `!${found(`res.fhdr(${REQUEST_ID_HEADER})`)}`,
    ),
    hsts && onResponse(headerAction({ name: 'strict-transport-security', value: hsts }), `!${IS_PLAIN}`),
    ...responseHeaders.map((header) => onResponse(headerAction(header))),
  ];
}
