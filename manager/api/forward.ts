import type { Clock } from '#proto/base/clock.ts';
import { codeOf, FAILURES, ShoalError } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import { readAll, readJson } from '#proto/http/body.ts';
import type { Call, CallResult } from '#proto/http/call.ts';
import type { ApiRequest, Reply } from '#proto/http/types.ts';
import { NotLeaderError } from '#proto/rpc/status.ts';
import type { Implementation } from '#proto/rpc/types.ts';
import type { Member } from '../consensus/consensus.ts';
import type { ManagerApiModules } from './manager.ts';

/*
 * Only the leader changes the cluster. Other managers forward the complete HTTP request to it and return its reply.
 */

/** Has the node id of the manager that has forwarded a request. Such a request is not forwarded again. */
export const FORWARDED_HEADER = 'shoal-forwarded';
/** Request headers that are forwarded; the handlers use no others. */
const FORWARDED_REQUEST_HEADERS = ['content-type', 'x-registry-auth', 'x-registry-config'];
/** How long a request waits for a leader. Longer than an election takes. */
const LEADER_WAIT_MS = 5_000;
/**
 * Time until the leader is called again after it replied that it is not the leader. A leadership change ends the wait.
 */
const RETRY_MS = 200;

/** The leader may resolve an image and then write to the store. */
const CALL_TIMEOUT_MS = LIMITS.requestTimeoutMs * 2;

const NO_LEADER =
  "The swarm does not have a leader. It's possible that too few managers are online. Make sure more than half of the managers are online.";

export function noLeaderError(): ShoalError {
  return new ShoalError('UNAVAILABLE', NO_LEADER);
}

type ForwardModules = Pick<ManagerApiModules, 'consensus' | 'dialer' | 'leaderless'>;
type Timing = Pick<Clock, 'timer' | 'monotonicMs'>;

/** Attempts to run a request locally if this manager loses leadership before anything was changed. */
const TRIES_MAX = 3;

/**
 * Handles a request locally if this manager is the leader, else forwards it. Throws UNAVAILABLE if there is no leader.
 */
export async function handleOnLeader(
  manager: ForwardModules,
  clock: Timing,
  request: ApiRequest,
  handle: (request: ApiRequest) => Promise<Reply> | Reply,
): Promise<Reply> {
  if (request.headers[FORWARDED_HEADER] !== undefined) {
    if (!manager.consensus.leadership().leading) throw noLeaderError();
    return handle(request);
  }
  const call = await callOf(request);
  const local = async (): Promise<Reply> => handle(replayable(request, call.body));
  return runOnLeader(manager, clock, { call, signal: request.signal, local, remote: replyOf });
}

/** A request to run on the leader: `local` runs it on this manager, `remote` converts another manager's reply. */
export interface LeaderCall<T> {
  readonly call: Call;
  readonly signal: AbortSignal;
  readonly local: () => Promise<T>;
  readonly remote: (answer: LeaderResponse) => T;
}

/**
 * Runs a request on the leader. If this manager loses leadership before anything was changed, the request is repeated
 * on the new leader. Throws UNAVAILABLE if there is no leader.
 */
export async function runOnLeader<T>(
  manager: ForwardModules,
  clock: Timing,
  { call, signal, local, remote }: LeaderCall<T>,
): Promise<T> {
  for (let tries = 1; ; tries++) {
    const answer = await callLeader(manager, clock, call, signal);
    if (answer !== 'local') return remote(answer);
    try {
      return await local();
    } catch (error) {
      const isLost = codeOf(error) === 'UNAVAILABLE' && !manager.consensus.leadership().leading;
      if (!isLost || tries === TRIES_MAX) throw error;
    }
  }
}

/**
 * Calls the leader and returns its reply, or 'here' if this manager is the leader. Throws UNAVAILABLE if there is no
 * leader.
 */
async function callLeader(
  { consensus, dialer, leaderless }: ForwardModules,
  clock: Timing,
  call: Call,
  signal: AbortSignal,
): Promise<LeaderResponse | 'local'> {
  // No leader for longer than an election takes: fail at once instead of waiting.
  if ((leaderless?.()?.forMs ?? 0) > LEADER_WAIT_MS) throw noLeaderError();
  const untilMs = clock.monotonicMs() + LEADER_WAIT_MS;
  const wake = new WakeSignal();
  const stop = consensus.onLeadership(() => wake.up());
  try {
    while (clock.monotonicMs() < untilMs) {
      const { leading, leader, isOutOfContact } = consensus.leadership();
      if (leading) return 'local';
      // A request that a silent leader may have received could not be repeated on the next one.
      const answer = leader && !isOutOfContact ? await callManager(dialer, leader, call, signal) : undefined;
      if (answer !== undefined) return answer;
      await wake.within(RETRY_MS, clock, signal);
    }
    throw noLeaderError();
  } finally {
    stop();
  }
}

/** The unchanged reply of the leader. */
export type LeaderResponse = Omit<CallResult, 'body'> & { readonly body: Uint8Array };

async function callOf({ method, target, headers, body }: ApiRequest): Promise<Call> {
  const forwardedHeaders = FORWARDED_REQUEST_HEADERS.flatMap((name) => {
    const value = headers[name];
    return typeof value === 'string' ? [[name, value]] : [];
  });
  const bytes = await readAll(body, LIMITS.httpBodyBytesMax);
  return { method, target, headers: Object.fromEntries(forwardedHeaders), body: bytes };
}

/** Returns the manager's reply, or undefined if it is not the leader. */
async function callManager(
  dialer: ManagerApiModules['dialer'],
  { controlAddr }: Member,
  { method, target, headers, body }: Call,
  signal: AbortSignal,
): Promise<LeaderResponse | undefined> {
  try {
    const client = dialer.client('Control', controlAddr, 'manager');
    const call = { method, target, headers: headers as Record<string, string>, body };
    return await client.call(call, { signal, timeoutMs: CALL_TIMEOUT_MS });
  } catch (error) {
    if (error instanceof NotLeaderError) return undefined;
    throw error;
  }
}

function replyOf({ status, headers, body }: LeaderResponse): Reply {
  const { 'content-type': contentType, ...others } = headers;
  if (contentType === undefined) return { kind: 'empty', status, headers: others };
  return { kind: 'bytes', status, contentType, body, headers: others };
}

/** Returns the request with a body that can be read again. */
function replayable(request: ApiRequest, bytes: Uint8Array): ApiRequest {
  const body = (async function* () {
    yield bytes;
  })();
  return { ...request, body, json: <T>() => readJson<T>(request.headers, body) };
}

const UNAVAILABLE = FAILURES.UNAVAILABLE.http;

export interface ControlServiceModules extends Pick<ManagerApiModules, 'store' | 'consensus'> {
  /** Handles the request with this manager's routes. */
  readonly run: (call: Call, signal: AbortSignal) => Promise<CallResult>;
}

/** The RPC service that the leader offers to the other managers. */
export function controlService({ store, consensus, run }: ControlServiceModules): Implementation<'Control'> {
  return {
    async call({ method, target, headers, body }, { signal, peer }) {
      const { leading, leader } = consensus.leadership();
      if (!leading) throw new NotLeaderError(leader?.controlAddr);
      const result = await run(
        { method, target, headers: { ...headers, [FORWARDED_HEADER]: peer?.nodeId ?? '' }, body },
        signal,
      );
      const now = consensus.leadership();
      // The leadership was lost before anything was changed: let the caller try the new leader.
      if (result.status === UNAVAILABLE && !now.leading) throw new NotLeaderError(now.leader?.controlAddr);
      return result;
    },
    async readIndex(_request, { signal }) {
      await store.readBarrier(signal);
      return { index: store.view().version };
    },
  };
}
