import type { ErrorPages } from '#proto/types/ingress/pages.ts';
import type { ServedRoute } from '#proto/types/ingress/state.ts';
import { planPath } from '../plan-files.ts';
import { onRequest, onResponse } from './first-pass.ts';
import { BACKEND_NAME, IS_PLAIN } from './names.ts';
import { found, type Lines, quoted, quotedFormat } from './syntax.ts';

/* The pages that a route shows in place of its tasks: for maintenance, and for errors. */

export type RoutePages = Pick<ServedRoute, 'route' | 'maintenancePage' | 'bypassKey' | 'errorPages'>;

export const HTML_TYPE = 'text/html; charset=utf-8';
const MAINTENANCE_TEXT = 'This site is down for maintenance.\n';
/** The name of the query parameter and of the cookie. */
const BYPASS = 'shoal-bypass';
const BYPASS_SECONDS = 12 * 3_600;
const IS_STAFF = found('var(txn.is_staff)');

/** `kind` is `maintenance` or a status. */
export function pageFile(kind: string, backend: string): string {
  return `${kind}-${backend}.html`;
}

/** Returns the files that Lua reads for a route, with their contents. */
export function pageFilesOf(
  { route, maintenancePage, errorPages }: RoutePages,
  backend: string,
): [string, string][] {
  const isShown = route.inMaintenance && maintenancePage !== undefined;
  const pages = { ...errorPages, ...(isShown && { maintenance: maintenancePage }) };
  return Object.entries(pages).map(([kind, page]) => [pageFile(kind, backend), page]);
}

/** These lines contain the pages, because a backend stays declared when its route and its files have gone. */
export function errorPageLines(pages: ErrorPages = {}): Lines {
  return Object.entries(pages).map(
    ([status, page]) =>
      `http-error status ${status} content-type ${quoted(HTML_TYPE)} string ${quoted(page)} hdr cache-control no-store`,
  );
}

export function maintenanceRules({ route, maintenancePage, bypassKey }: RoutePages): Lines {
  return [
    ...(bypassKey === undefined ? [] : bypassLinkRules(bypassKey, route.path)),
    ...(route.inMaintenance && bypassKey !== undefined ? STAFF_RULES : []),
    ...(route.inMaintenance ? maintenancePageRules(maintenancePage !== undefined) : []),
  ];
}

function isBypassKey(expression: string): string {
  return `{ ${expression},secure_memcmp(txn.bypass_key) -m bool }`;
}

/** The link turns into a cookie, also before the maintenance, so that the key stays out of the tasks' logs and of referrers. */
function bypassLinkRules(key: string, path: string): Lines {
  const cookie = `${BYPASS}=${key}; Path=/; Max-Age=${BYPASS_SECONDS}; HttpOnly; SameSite=Lax`;
  const redirect = `return status 303 hdr location ${quotedFormat(path)} hdr cache-control no-store hdr set-cookie`;
  const isLink = isBypassKey(`url_param(${BYPASS}),url_dec`);
  return [
    onRequest(`set-var(txn.bypass_key) ${quoted(`str(${key})`)}`),
    onRequest(`${redirect} ${quotedFormat(cookie)}`, IS_PLAIN, isLink),
    onRequest(`${redirect} ${quotedFormat(`${cookie}; Secure`)}`, isLink),
  ];
}

const STAFF_RULES: Lines = [
  onRequest('set-var(txn.is_staff) bool(true)', isBypassKey(`req.cook(${BYPASS})`)),
  // A CDN must not show these responses to visitors.
  onResponse('set-header cache-control no-store', IS_STAFF),
  ...['cdn-cache-control -m end', 'surrogate-control'].map((name) =>
    onResponse(`del-header ${name}`, IS_STAFF),
  ),
];

/** `return` takes only a page that fits into one buffer. */
function maintenancePageRules(hasPage: boolean): Lines {
  const actions = hasPage
    ? [
        `set-var(txn.page) str(${planPath(pageFile('maintenance', BACKEND_NAME))})`,
        'use-service lua.maintenance_page',
      ]
    : [`deny deny_status 503 content-type text/plain string ${quoted(MAINTENANCE_TEXT)}`];
  return actions.map((action) => onRequest(action, `!${IS_STAFF}`));
}
