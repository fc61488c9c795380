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
import { OPEN_TABLE, REQUESTS_MAX, WAITING_MAX } from './names.ts';
import type { Lines } from './syntax.ts';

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
    ...startingRateLines(startingLimit(capacity, 'connections')),
    `set-var ${WAITING_MAX} int(${waitingMaxOf(capacity)})`,
  ];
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
    commands: ['experimental-mode on', `set var ${REQUESTS_MAX} int(${requests})`, ...commands],
  };
}

function connectionLimitsOf(capacity: Capacity, { workers, frontends, isLast }: Measurement): Limits {
  const usedBytes = usedBytesOf(capacity, workers);
  // Limits that stay must leave room for idle connections. That of requests still protects the memory.
  const more = isLast ? headroomOf(capacity, usedBytes, 0) : headroomOf(capacity, usedBytes);
  const limitFor = (open: number): number => Math.max(OPEN_MIN, open + more.connections);
  return {
    more,
    commands: frontends.map(({ name, open }) => `set maxconn frontend ${name} ${limitFor(open)}`),
  };
}

/** A connection of HTTP/2 carries up to 100 requests, so requests have a limit of their own. */
export function awaitMemoryRule(waitMs: number): string {
  return onRequest(
    `lua.await_memory ${waitMs}`,
    `{ int(0),table_conn_cur(${OPEN_TABLE}),sub(${REQUESTS_MAX}) ge 0 }`,
  );
}

/** A held request has used this counter already, and counts in its second pass. */
export const COUNT_REQUEST = `http-request track-sc1 int(0) table ${OPEN_TABLE}`;
