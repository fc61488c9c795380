import type { Clock } from '#proto/base/clock.ts';
import { codeOf, FAILURES, invalid, messageOf, ShoalError } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import { auditFacts } from '#proto/convert/access/audit.ts';
import { caller as callerConverter } from '#proto/convert/access/caller.ts';
import type { HttpCall, HttpReply } from '#proto/gen/shoal.ts';
import { readAll, readJson } from '#proto/http/body.ts';
import { answerCall, streamOf } from '#proto/http/call.ts';
import type { Api } from '#proto/http/dispatch.ts';
import type { ApiHandler, ApiRequest, Reply } from '#proto/http/types.ts';
import { NotLeaderError } from '#proto/rpc/status.ts';
import type { Implementation } from '#proto/rpc/types.ts';
import type { AuditFacts } from '#proto/types/access/audit.ts';
import type { ManagerApiModules } from './manager.ts';
import { noLeaderError } from './quorum.ts';

/* Only the leader changes the cluster. Other managers forward the whole request to it and return its reply. */

/** The request headers that are forwarded; the handlers use no others. */
const FORWARDED_HEADERS = ['content-type', 'origin', 'user-agent', 'x-registry-auth', 'x-registry-config'];
/** How long a request waits for a leader. Longer than an election takes. */
export const LEADER_WAIT_MS = 5_000;
/** Delay before a retry after a manager has replied that it is not the leader. A leadership change ends the delay early. */
const RETRY_MS = 200;
/** The leader may resolve an image and then write to the store. */
const CALL_TIMEOUT_MS = LIMITS.requestTimeoutMs * 2;
/** How often this manager may lose leadership while it handles one request. */
const TRIES_MAX = 3;

interface ForwardModules extends Pick<ManagerApiModules, 'consensus' | 'dialer' | 'leaderless'> {
  readonly clock: Pick<Clock, 'timer' | 'monotonicMs'>;
}

/**
 * Handles a request if this manager is the leader, else forwards it. If this manager loses leadership before anything
 * was changed, the request is repeated on the new leader. Throws UNAVAILABLE if there is no leader.
 */
export async function handleOnLeader(
  modules: ForwardModules,
  request: ApiRequest,
  handle: ApiHandler,
): Promise<Reply> {
  const isLeader = (): boolean => modules.consensus.leadership().leading;
  if (request.forwardedBy !== undefined) {
    if (!isLeader()) throw noLeaderError();
    return handle(request);
  }
  const call = await callOf(request);
  for (let tries = 1; ; tries++) {
    const reply = await callLeader(modules, call, request.signal);
    if (reply !== 'local') {
      if (reply.facts) request.note(auditFacts.fromWire(reply.facts));
      return replyOf(reply);
    }
    const body = streamOf(call.body);
    try {
      return await handle({ ...request, body, json: <T>() => readJson<T>(request.headers, body) });
    } catch (error) {
      if (codeOf(error) !== 'UNAVAILABLE' || isLeader() || tries === TRIES_MAX) throw error;
    }
  }
}

/** Returns the leader's reply, or 'local' if this manager is the leader. */
async function callLeader(
  { consensus, dialer, leaderless, clock }: ForwardModules,
  call: HttpCall,
  signal: AbortSignal,
): Promise<HttpReply | 'local'> {
  // No leader for longer than an election takes: fail at once instead of waiting.
  if ((leaderless?.()?.forMs ?? 0) > LEADER_WAIT_MS) throw noLeaderError();
  const untilMs = clock.monotonicMs() + LEADER_WAIT_MS;
  const wake = new WakeSignal();
  using stack = new DisposableStack();
  stack.defer(consensus.onLeadership(() => wake.up()));
  while (clock.monotonicMs() < untilMs) {
    const { leading, leader, isOutOfContact } = consensus.leadership();
    if (leading) return 'local';
    // Do not call a leader that is out of contact: a request that it may have received cannot be retried on the next.
    const client =
      leader && !isOutOfContact ? dialer.client('Control', leader.controlAddr, 'manager') : undefined;
    try {
      if (client) return await client.call(call, { signal, timeoutMs: CALL_TIMEOUT_MS });
    } catch (error) {
      if (!(error instanceof NotLeaderError)) throw unanswered(error);
    }
    await wake.within(RETRY_MS, clock, signal);
  }
  throw noLeaderError();
}

/** The leader may have stored the change before the connection failed. */
function unanswered(error: unknown): unknown {
  if (codeOf(error) !== 'UNAVAILABLE') return error;
  return new ShoalError(
    'UNAVAILABLE',
    `the leader has not responded, so the request may or may not have taken effect: check that, and try again (${messageOf(error)})`,
    { cause: error },
  );
}

async function callOf({ method, target, caller, ...request }: ApiRequest): Promise<HttpCall> {
  const headers: Record<string, string> = {};
  for (const name of FORWARDED_HEADERS) {
    const value = request.headers[name];
    if (typeof value === 'string') headers[name] = value;
  }
  const body = await readAll(request.body, LIMITS.httpBodyBytesMax);
  return { method, target, headers, body, caller: callerConverter.toWire(caller) };
}

function replyOf({ status, headers, body }: HttpReply): Reply {
  const { 'content-type': contentType, ...others } = headers;
  if (contentType === undefined) return { kind: 'empty', status, headers: others };
  return { kind: 'bytes', status, contentType, body, headers: others };
}

/** Returns `Control` and `MemberControl`. Only managers may call them, so they trust the `caller` of a request. */
export function controlService(
  { consensus }: Pick<ManagerApiModules, 'consensus'>,
  api: Api,
): Implementation<'Control'> {
  const requireLeadership = (): void => {
    const { leading, leader } = consensus.leadership();
    if (!leading) throw new NotLeaderError(leader?.controlAddr);
  };
  return {
    async call(call, { signal, peer }) {
      requireLeadership();
      if (!call.caller) throw invalid('a forwarded request must name its caller');
      const caller = callerConverter.fromWire(call.caller);
      // An empty body is not on the wire. The decoded message inherits a default, which a spread would drop.
      const body = Buffer.from(call.body);
      const facts: AuditFacts = {};
      const note = (more: AuditFacts): void => void Object.assign(facts, more);
      const reply = await answerCall(
        api,
        { ...call, body, caller, note, forwardedBy: peer?.nodeId ?? '' },
        signal,
      );
      // If leadership was lost, nothing was changed, and the other manager can try the new leader.
      if (reply.status === FAILURES.UNAVAILABLE.http) requireLeadership();
      return { ...reply, facts: auditFacts.toWire(facts) };
    },
  };
}
