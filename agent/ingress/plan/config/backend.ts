import { memoize } from '#proto/base/memoize.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';
import type { ServedRoute } from '#proto/types/ingress/state.ts';
import { parseUsers } from '#proto/types/ingress/users.ts';
import { CUT_RULES } from '../before-3/cut-messages.ts';
import { awaitMemoryRule, COUNT_REQUEST, countResponseRule } from './admission.ts';
import { answerRules, attemptRules } from './attempts.ts';
import { localTaskRules } from './local-tasks.ts';
import { BACKEND_NAME, HAS_NO_TASK, HELD_TABLE, ROUTE, SOCKETS } from './names.ts';
import type { RoutePages } from './pages.ts';
import { routeRules, USER_LIST } from './route-rules.ts';
import { BACKUP_SERVER, backupLines, firstPassLines } from './second-pass.ts';
import { streamRules, streamTimeoutMs } from './streams.ts';
import { found, type Lines, quoted, section, subnetAcl } from './syntax.ts';

/* The section of a route's backend. It names no host and no task, so routes with equal options have equal templates. */

/** Returns the section of a backend for the route, with BACKEND_NAME in place of its name. */
export const templateOf = memoize(new WeakMap<ServedRoute, string>(), (served): string => {
  const { route, users = '' } = served;
  const backend = backendSection(served);
  return route.basicAuthSecret === undefined ? backend : `${userList(users)}\n${backend}`;
});

type BackendRoute = RoutePages & Pick<ServedRoute, 'localTaskIds'>;

/** A cookie could name the backup server. */
const USE_CHOSEN_TASK = "use-server %[var(txn.task)] if { var(txn.task) -m reg '^[^_]' }";

export function backendSection(served: BackendRoute): string {
  const { route } = served;
  const title = `backend ${BACKEND_NAME}`;
  if (route.redirectTo !== undefined) return section(title, routeRules(served));
  return section(title, [
    `timeout server ${route.timeoutMs}`,
    `timeout tunnel ${streamTimeoutMs(route.timeoutMs)}`,
    ...(route.protocol === 'tls' ? tlsLines(served) : httpLines(served)),
  ]);
}

function userList(text: string): string {
  const lines = parseUsers(text).users.map(
    ({ name, hash }) => `user ${quoted(name)} password ${quoted(hash)}`,
  );
  return section(`userlist ${USER_LIST}`, lines);
}

function httpLines(served: BackendRoute): Lines {
  const { route, localTaskIds } = served;
  const isH2 = route.protocol === 'h2c';
  return [
    ...routeRules(served),
    awaitMemoryRule(route.timeoutMs),
    ...holdRules('http-request', 'hold_request', route),
    'http-request lua.drop_held if { var(txn.is_held) -m bool }',
    COUNT_REQUEST,
    ...attemptRules(route),
    ...streamRules(route.timeoutMs),
    countResponseRule(route),
    ...answerRules(route.compresses ? COMPRESSED_TYPES : []),
    ...CUT_RULES,
    ...(route.compresses ? COMPRESSION_RULES : []),
    ...stickyRules(route),
    ...(localTaskIds ? localTaskRules('http-request') : []),
    ...firstPassLines(isH2),
    USE_CHOSEN_TASK,
  ];
}

function tlsLines({ route, localTaskIds }: BackendRoute): Lines {
  return [
    'mode tcp',
    'no option abortonclose',
    // An action may wait only during this time.
    `tcp-request inspect-delay ${route.holdMs + 1_000}`,
    ...subnetAcl('allowed', 'src', route.allow ?? []),
    route.allow && 'tcp-request content reject if !allowed',
    ...holdRules('tcp-request content', 'hold_connection', route),
    ...(localTaskIds ? localTaskRules('tcp-request content') : []),
    ...backupLines(SOCKETS.admittedTls),
    localTaskIds && USE_CHOSEN_TASK,
  ];
}

function holdRules(ruleSet: string, action: string, { holdMs }: HttpRoute): Lines {
  return [
    `${ruleSet} track-sc1 ${ROUTE} table ${HELD_TABLE} if ${HAS_NO_TASK}`,
    `${ruleSet} lua.${action} ${holdMs} if ${HAS_NO_TASK}`,
  ];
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

/** Streams such as `text/event-stream` are left out, since some clients wait for the end of a compressed body. */
const COMPRESSED_TYPES = [
  ...['html', 'plain', 'css', 'javascript', 'xml', 'csv', 'markdown'].map((type) => `text/${type}`),
  ...[
    'json',
    'javascript',
    'xml',
    'wasm',
    'xhtml+xml',
    'rss+xml',
    'atom+xml',
    'ld+json',
    'manifest+json',
  ].map((type) => `application/${type}`),
  'image/svg+xml',
];

const COMPRESSION_RULES: Lines = [
  'filter compression',
  'compression algo gzip',
  `compression type ${COMPRESSED_TYPES.join(' ')}`,
];
