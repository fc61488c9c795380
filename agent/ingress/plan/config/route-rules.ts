import type { Header, HttpRoute } from '#proto/types/ingress/route.ts';
import { planPath } from '../plan-files.ts';
import {
  BACKEND_NAME,
  CREDENTIALS_TABLE,
  IS_PLAIN,
  MAPS,
  ofRoute,
  REDIRECT_TO_HTTPS,
  statusPage,
} from './names.ts';
import { found, type Lines, quoted, quotedFormat, subnetAcl } from './syntax.ts';

/* The rules of a route in mode `http`, which admit, refuse or change a request and its answer. */

/** A request that enters its backend a second time has passed the rules already. */
const IS_FIRST_PASS = `!${found('var(txn.admitted)')}`;

const MAINTENANCE_TEXT = 'This site is down for maintenance.\n';

export const USER_LIST = `users_${BACKEND_NAME}`;

export function pageFile(backend: string): string {
  return `maintenance-${backend}.html`;
}

export function routeRules(route: HttpRoute, hasPage: boolean): Lines {
  return [
    ...redirectRules(route),
    ...allowRules(route),
    ...(route.inMaintenance ? maintenanceRules(hasPage) : []),
    ...rateLimitRules(route),
    ...bodyLimitRules(route),
    ...basicAuthRules(route),
    ...forwardAuthRules(route),
    ...stripRules(route),
    ...(route.requestHeaders ?? []).map((header) => onRequest(headerAction(header))),
    ...responseRules(route),
  ];
}

function onRequest(action: string, ...conditions: readonly string[]): string {
  return ['http-request', action, 'if', ...conditions, IS_FIRST_PASS].join(' ');
}

/** Unlike `http-response`, this also applies to the answers of HAProxy itself. */
function onResponse(action: string, ...conditions: readonly string[]): string {
  return ['http-after-response', action, 'if', ...conditions, IS_FIRST_PASS].join(' ');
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

/** `return` takes only a page that fits into one buffer. */
function maintenanceRules(hasPage: boolean): Lines {
  if (!hasPage)
    return [onRequest(`deny deny_status 503 content-type text/plain string ${quoted(MAINTENANCE_TEXT)}`)];
  return [
    onRequest(`set-var(txn.page) str(${planPath(pageFile(BACKEND_NAME))})`),
    onRequest('use-service lua.maintenance_page'),
  ];
}

/** Only admitted requests count, so a client that sends too many still gets its share. */
function rateLimitRules({ rateLimit }: HttpRoute): Lines {
  if (rateLimit === undefined) return [];
  const { requests, periodMs } = rateLimit;
  const retryAfter = `hdr retry-after ${Math.ceil(periodMs / requests / 1_000)}`;
  const page = `content-type text/plain string ${quoted(statusPage(429))} ${retryAfter}`;
  return [
    `stick-table type ipv6 size 100k expire ${2 * periodMs} store gpc0,gpc0_rate(${periodMs})`,
    onRequest('track-sc0 src'),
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
    hsts && onResponse(headerAction({ name: 'strict-transport-security', value: hsts }), `!${IS_PLAIN}`),
    ...responseHeaders.map((header) => onResponse(headerAction(header))),
  ];
}
