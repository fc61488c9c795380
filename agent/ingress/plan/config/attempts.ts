import { found, type Lines, noteRule } from './syntax.ts';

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

/** These come after the rules that may refuse or hold a request. `isH2`: the tasks speak HTTP/2. */
export function attemptRules(isH2: boolean): Lines {
  return [
    // On a shared HTTP/2 connection, one slow client would delay the others.
    `http-reuse ${isH2 ? 'safe' : 'always'}`,
    'retry-on conn-failure empty-response',
    ...continueRules(),
    `http-request set-var(txn.may_repeat) bool(true) if ${IS_REPEATABLE} !${IS_UPGRADE} !${found('var(txn.last_pass)')}`,
    `http-request disable-l7-retry if !${MAY_REPEAT}`,
    ...(isH2 ? [] : poolRules()),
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
 * the request that crossed this. So a request that cannot be repeated gets a connection of its own.
 */
function poolRules(): Lines {
  return [
    `http-request set-var(txn.pool) date if ${MAY_REPEAT}`,
    `http-request set-var(txn.pool) uuid if ${IS_UPGRADE}`,
    `http-request set-header connection close if !${MAY_REPEAT} !${IS_UPGRADE}`,
  ];
}

const IS_WAITING = `!${found('var(txn.answered)')}`;
const IS_UNANSWERED = found('var(txn.unanswered)');
/** Lua cannot see that the task has sent something else than HTTP, so the rules look for that after its first waits. */
const WAITS = 3;
const NOTE_END = noteRule('txn.has_ended', `${IS_WAITING} !${found('status')}`);

/** Before version 3.0, rules `tcp-response` after these see the head of the task's answer. */
export const ANSWER_RULES: Lines = [
  // The timeout of the server ends the wait. This is the longest delay that HAProxy takes.
  'tcp-response inspect-delay 24d',
  `tcp-response content set-var(txn.sent_ms) date(0,ms) if !${found('var(txn.sent_ms)')}`,
  '.if version_atleast(3.0)',
  'tcp-response content accept if { status ge 200 }',
  '.endif',
  ...Array.from({ length: WAITS }).flatMap(() => [
    NOTE_END,
    `tcp-response content lua.await_news if ${IS_WAITING}`,
  ]),
  NOTE_END,
  `tcp-response content lua.await_answer if ${IS_WAITING}`,
  `tcp-response content set-var-fmt(txn.retries) %rc if ${IS_UNANSWERED}`,
  `tcp-response content lua.repeat_request if ${IS_UNANSWERED}`,
];

/** See ../lua/cut-messages.ts. */
export const CUT_RULES: Lines = [
  '.if !version_atleast(3.0)',
  'filter lua.cut_messages',
  'http-after-response set-var(txn.replied) bool(true) if { status ge 200 } || { status 101 }',
  'http-request set-var(txn.is_h2) bool(true) if { req.ver 2.0 }',
  '.endif',
];
