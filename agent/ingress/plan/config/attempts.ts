import type { HttpRoute } from '#proto/types/ingress/route.ts';
import { awaitingRules } from '../before-3/waiting.ts';
import { found, type Lines } from './syntax.ts';

/*
 * How often a request is sent to a task, and what happens if the task gives no answer.
 *
 * HAProxy by itself closes the client's connection or refuses its stream then, if one of the two connections was used before.
 * That tells the client to send the request again, and leaves no log line. The rules `tcp-response` run earlier, also when
 * the task has closed without a byte, so ../lua/no-answer.ts decides instead.
 */

/** The idempotent methods (RFC 9110, section 9.2.2) that have no body. HAProxy cannot send a body again that came in parts. */
const IS_REPEATABLE = [
  '{ method GET HEAD OPTIONS TRACE DELETE }',
  '{ req.body_size eq 0 }',
  `!${found('req.hdr(transfer-encoding)')}`,
].join(' ');
const IS_UPGRADE = found('req.hdr(upgrade)');
const MAY_REPEAT = found('var(txn.may_repeat)');

/**
 * HAProxy reuses a connection only for the same value of `sni`, also without TLS. With the current second as that value, no
 * request is sent on a connection that has been idle for a second; common servers wait 2 s or more. The connections of earlier
 * seconds stay in the pool until they are purged. Without `pool-low-conn` they would fill it, and each request would open one.
 */
export const POOL_OPTIONS = 'sni var(txn.pool) pool-purge-delay 500ms pool-low-conn 1024';

/** These come after the rules that may refuse or hold a request. */
export function attemptRules({ protocol, reuse }: HttpRoute): Lines {
  const isH2 = protocol === 'h2c';
  return [
    // On a shared HTTP/2 connection, one slow client would delay the others.
    `http-reuse ${isH2 ? 'safe' : 'always'}`,
    'retry-on conn-failure empty-response',
    ...continueRules(),
    `http-request set-var(txn.may_repeat) bool(true) if ${IS_REPEATABLE} !${IS_UPGRADE} !${found('var(txn.last_pass)')}`,
    `http-request disable-l7-retry if !${MAY_REPEAT}`,
    ...(isH2 ? [] : poolRules(reuse === 'all')),
  ];
}

/** Interim answers of a task wait for its final one, so HAProxy says "100 Continue" itself. */
function continueRules(): Lines {
  const expects = '{ req.hdr(expect) -i 100-continue }';
  return [
    `http-request wait-for-body time 1m at-least 1 if ${expects}`,
    `http-request del-header expect if ${expects}`,
  ];
}

/**
 * A task may close a kept connection at any moment, as a worker does that is replaced, and then it is unknown whether it has read
 * the request that crossed this. So a request that cannot be repeated gets a connection of its own, unless the route accepts
 * status 502 in that case.
 */
function poolRules(reusesForAll: boolean): Lines {
  return [
    `http-request set-var(txn.pool) date${reusesForAll ? '' : ` if ${MAY_REPEAT}`}`,
    `http-request set-var(txn.pool) uuid if ${IS_UPGRADE}`,
    !reusesForAll && `http-request set-header connection close if !${MAY_REPEAT} !${IS_UPGRADE}`,
    // Keeps that header from the task. Jetty, for one, would respond without chunks, and a truncated body would look complete.
    !reusesForAll && 'option http-pretend-keepalive',
  ];
}

const FAILURE_RULES = [
  'tcp-response content set-var-fmt(txn.retries) %rc',
  'tcp-response content lua.no_answer',
];

/** Lua runs only after a failure or an interim response. `compressedTypes` is empty if the route compresses nothing. */
export function answerRules(compressedTypes: readonly string[]): Lines {
  return [
    // The timeout of the server ends the wait. This is the longest delay that HAProxy takes.
    'tcp-response inspect-delay 24d',
    `tcp-response content set-var(txn.sent_ms) date(0,ms) if !${found('var(txn.sent_ms)')}`,
    ...awaitingRules(FAILURE_RULES, compressedTypes),
    'tcp-response content accept if { status ge 200 } || { status 101 }',
    ...FAILURE_RULES,
  ];
}
