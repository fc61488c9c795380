import { memoize } from '#proto/base/memoize.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';
import type { ServedRoute } from '#proto/types/ingress/state.ts';
import { parseUsers } from '#proto/types/ingress/users.ts';
import { BACKEND_NAME, HAS_NO_TASK, HELD_TABLE, ROUTE, SOCKETS } from './names.ts';
import { routeRules, USER_LIST } from './route-rules.ts';
import { found, type Lines, quoted, section, subnetAcl } from './syntax.ts';

/* The section of a route's backend. It names no host and no task, so routes with equal options have equal templates. */

/** No id of a task begins with an underscore. */
const BACKUP_SERVER = '_again';
const BACKUP_CONNECTIONS_MAX = 10_000;
/** WebSockets and passed connections may be silent for at least this time. */
const TUNNEL_TIMEOUT_MS_MIN = 3_600_000;
/** RFC 9110, section 9.2.2. */
const IDEMPOTENT_METHODS = 'GET HEAD OPTIONS TRACE PUT DELETE';

/** Returns the section of a backend for the route, with BACKEND_NAME in place of its name. */
export const templateOf = memoize(new WeakMap<ServedRoute, string>(), (served): string => {
  const { route, users = '', maintenancePage } = served;
  const backend = backendSection(route, maintenancePage !== undefined);
  return route.basicAuthSecret === undefined ? backend : `${userList(users)}\n${backend}`;
});

export function backendSection(route: HttpRoute, hasPage: boolean): string {
  const title = `backend ${BACKEND_NAME}`;
  if (route.redirectTo !== undefined) return section(title, routeRules(route, hasPage));
  return section(title, [
    `timeout server ${route.timeoutMs}`,
    `timeout tunnel ${Math.max(route.timeoutMs, TUNNEL_TIMEOUT_MS_MIN)}`,
    ...(route.protocol === 'tls' ? tlsLines(route) : httpLines(route, hasPage)),
  ]);
}

function userList(text: string): string {
  const lines = parseUsers(text).users.map(
    ({ name, hash }) => `user ${quoted(name)} password ${quoted(hash)}`,
  );
  return section(`userlist ${USER_LIST}`, lines);
}

function httpLines(route: HttpRoute, hasPage: boolean): Lines {
  const isH2 = route.protocol === 'h2c';
  return [
    // On a shared HTTP/2 connection, one slow client would delay the others.
    `http-reuse ${isH2 ? 'safe' : 'always'}`,
    'retry-on conn-failure empty-response',
    ...routeRules(route, hasPage),
    `http-request disable-l7-retry if !{ method ${IDEMPOTENT_METHODS} }`,
    ...holdRules('http-request', 'hold_request', route),
    ...stickyRules(route),
    ...backupLines(`${SOCKETS.admitted}${isH2 ? ' proto h2' : ''}`),
    // A cookie could name the backup server.
    "use-server %[var(txn.task)] if { var(txn.task) -m reg '^[^_]' }",
  ];
}

function tlsLines(route: HttpRoute): Lines {
  return [
    'mode tcp',
    // An action may wait only during this time.
    `tcp-request inspect-delay ${route.holdMs + 1_000}`,
    ...subnetAcl('allowed', 'src', route.allow ?? []),
    route.allow && 'tcp-request content reject if !allowed',
    ...holdRules('tcp-request content', 'hold_connection', route),
    ...backupLines(SOCKETS.admittedTls),
  ];
}

function holdRules(ruleSet: string, action: string, { holdMs }: HttpRoute): Lines {
  return [
    `${ruleSet} track-sc1 ${ROUTE} table ${HELD_TABLE} if ${HAS_NO_TASK}`,
    `${ruleSet} lua.${action} ${holdMs} if ${HAS_NO_TASK}`,
  ];
}

/**
 * The backup server leads back into this route's backend, in the newest worker. A retry passes no rules, so only in this
 * way is a request held that finds the last task dead. An old worker uses it for requests that waited during the reload.
 */
function backupLines(target: string): Lines {
  const options = `backup maxconn ${BACKUP_CONNECTIONS_MAX} pool-max-conn 0 send-proxy-v2 proxy-v2-options unique-id`;
  return [`server ${BACKUP_SERVER} ${target} ${options}`, `use-server ${BACKUP_SERVER} if { stopping }`];
}

/** The cookie's value is the id of the task, which is the same on every node. */
function stickyRules({ stickyCookie, path, https }: HttpRoute): Lines {
  if (stickyCookie === undefined) return [];
  const attributes = `Path=${path}; HttpOnly; SameSite=Lax${https === 'redirect' ? '; Secure' : ''}`;
  const cookie = quoted(`${stickyCookie}=%[srv_name]; ${attributes}`);
  const isOtherTask = `!{ srv_name -m str ${BACKUP_SERVER} } !{ srv_name,strcmp(txn.cookie) eq 0 }`;
  return [
    `http-request set-var(txn.cookie) req.cook(${stickyCookie})`,
    `http-request set-var(txn.task) var(txn.cookie) if !${found('var(txn.task)')}`,
    `http-response add-header set-cookie ${cookie} if ${found('srv_name')} ${isOtherTask}`,
  ];
}
