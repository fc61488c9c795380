import type { HttpRoute } from '#proto/types/ingress/route.ts';
import { fixedLimitLines, rateLimitsOf, startingRateLines } from '../before-3/connection-rate.ts';
import {
  type Capacity,
  type Headroom,
  headroomOf,
  type Limits,
  type Measurement,
  OPEN_MIN,
  usedBytesOf,
  waitingMaxOf,
} from '../capacity.ts';
import { onRequest } from './first-pass.ts';
import {
  MEASURED_SECOND,
  MEASURED_STREAMS,
  OPEN_TABLE,
  PUBLIC_FRONTENDS,
  REQUESTS_MAX,
  RESPONDING_TABLE,
  ROUTE,
  UNWATCHED,
  WAITING_MAX,
} from './names.ts';
import { type Lines, quoted } from './syntax.ts';

/*
 * The limits of a worker, which ../../memory-bound.ts moves. A global `maxconn` would also stop the log, forward
 * authentication and the second pass, for which admitted requests wait. So only the public frontends have one.
 */

const VARIABLES = { connections: 'SHOAL_CONNECTIONS_MAX', requests: 'SHOAL_REQUESTS_MAX' } as const;

/** Returns the lines that give a worker only what its predecessors leave. They do not apply after a crash, which frees all. */
export function reloadLimitLines(left: Headroom | undefined): string[] {
  const lines = (['connections', 'requests'] as const).map((kind) =>
    left ? `setenv ${VARIABLES[kind]} ${Math.max(OPEN_MIN, left[kind])}` : `unsetenv ${VARIABLES[kind]}`,
  );
  return ['.if defined(HAPROXY_MWORKER_REEXEC)', ...lines, '.endif'];
}

function startingLimit(capacity: Capacity, kind: keyof Headroom): string {
  return `"$\{${VARIABLES[kind]}-${headroomOf(capacity, 0)[kind]}}"`;
}

export function globalLimitLines(capacity: Capacity): Lines {
  return [
    `set-var ${REQUESTS_MAX} int(${startingLimit(capacity, 'requests')})`,
    `set-var ${MEASURED_STREAMS} int(0)`,
    ...unwatchedLimitLines(capacity),
    ...startingRateLines(startingLimit(capacity, 'connections')),
    `set-var ${WAITING_MAX} int(${waitingMaxOf(capacity)})`,
  ];
}

/** Limits that stay must leave room for idle connections. That of requests still protects the memory. */
function unwatchedLimitLines(capacity: Capacity): Lines {
  const { connections, requests } = headroomOf(capacity, 0, 0);
  const commands = PUBLIC_FRONTENDS.map((name) => connectionsCommand(name, connections));
  return [
    `setenv ${UNWATCHED.requests} ${requests}`,
    `setenv ${UNWATCHED.connections} ${quoted(commands.join(';'))}`,
  ];
}

function connectionsCommand(frontend: string, limit: number): string {
  return `set maxconn frontend ${frontend} ${limit}`;
}

/** Further connections wait in the kernel, whose `net.core.somaxconn` caps the backlog. */
export function connectionLimitLines(capacity: Capacity): Lines {
  return ['backlog 65535', `maxconn ${startingLimit(capacity, 'connections')}`, ...fixedLimitLines(capacity)];
}

/** Returns the commands that move the limits of a running worker. None has output, unless it is refused. */
export function limitsOf(capacity: Capacity, measured: Measurement): Limits {
  const { more, commands } = rateLimitsOf(capacity, measured) ?? connectionLimitsOf(capacity, measured);
  const requests = Math.max(OPEN_MIN, measured.load.requests + more.requests);
  return {
    more,
    commands: [
      'experimental-mode on',
      `set var ${REQUESTS_MAX} int(${requests})`,
      `set var ${MEASURED_STREAMS} int(${measured.load.streams})`,
      `set var ${MEASURED_SECOND} date`,
      ...commands,
    ],
  };
}

function connectionLimitsOf(capacity: Capacity, { workers, frontends }: Measurement): Limits {
  const more = headroomOf(capacity, usedBytesOf(capacity, workers));
  const limitFor = (open: number): number => Math.max(OPEN_MIN, open + more.connections);
  return {
    more,
    commands: frontends.map(({ name, open }) => connectionsCommand(name, limitFor(open))),
  };
}

/**
 * A connection of HTTP/2 carries up to 100 requests, so requests have a limit of their own. Lua decides once they take half of
 * the room that streams leave.
 */
export function awaitMemoryRule(waitMs: number): string {
  return onRequest(
    `lua.await_memory ${waitMs}`,
    `{ int(0),table_conn_cur(${OPEN_TABLE}),mul(2),sub(${REQUESTS_MAX}),sub(${MEASURED_STREAMS}) ge 0 }`,
  );
}

/** A held request has used this counter already, and counts in its second pass. */
export const COUNT_REQUEST = `http-request track-sc1 int(0) table ${OPEN_TABLE}`;

/** HAProxy 2.6 has only three counters. A rate limit takes the first, and then streams, which take the last, are not counted. */
export function countResponseRule({ rateLimit }: HttpRoute): string {
  return `http-response track-sc${rateLimit ? 2 : 0} ${ROUTE} table ${RESPONDING_TABLE} if { be_conn gt ${OPEN_MIN} }`;
}
