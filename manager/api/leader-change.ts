import { FAILURES, type FailureCode, ShoalError } from '#proto/base/errors.ts';
import { dispatchCall } from '#proto/http/call.ts';
import type { Api } from '#proto/http/dispatch.ts';
import type { Caller } from '#proto/types/access/caller.ts';

export interface LeaderApiRequest {
  readonly caller: Caller;
  readonly method: string;
  readonly target: string;
  readonly body?: unknown;
}

/** Calls one of this manager's routes that run on the leader. Returns the JSON of the reply, or throws its error. */
export async function changeOnLeader<T>(api: Api, { body, ...change }: LeaderApiRequest): Promise<T> {
  const headers = { 'content-type': 'application/json' };
  const call = { ...change, headers, body: Buffer.from(body === undefined ? '' : JSON.stringify(body)) };
  const { status, body: text } = await dispatchCall(api, call, new AbortController().signal);
  const value: unknown = text.length === 0 ? undefined : JSON.parse(text.toString());
  if (status < 400) return value as T;
  throw new ShoalError(
    codeFor(status),
    (value as { message?: string } | undefined)?.message ?? `status ${status}`,
  );
}

/** Returns the error code for an HTTP status. */
function codeFor(status: number): FailureCode {
  if (status === FAILURES.INTERNAL.http) return 'INTERNAL';
  const codes = Object.keys(FAILURES) as FailureCode[];
  return codes.find((code) => FAILURES[code].http === status) ?? 'INTERNAL';
}
