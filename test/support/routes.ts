import { type AccessCheck, ADMINISTRATOR, administratorOnly } from '#proto/http/access.ts';
import { type Call, callApi } from '#proto/http/call.ts';
import type { Route } from '#proto/http/router.ts';
import type { EncodedReply } from '#proto/http/write-reply.ts';

/** Caller and check of a daemon's listener. */
export const ADMINISTERED = { caller: ADMINISTRATOR, permits: administratorOnly };

/** Sends a request of the administrator to routes, without a socket. */
export function callRoutes(
  routes: readonly Route[],
  call: Omit<Call, 'caller'>,
  signal = new AbortController().signal,
): Promise<EncodedReply> {
  return callApi({ routes, permits: administratorOnly }, { ...call, caller: ADMINISTRATOR }, signal);
}

/** Returns a check that records each question as `CALLER ACTION`, and permits only the first `permitted` ones. */
export function recordingCheck(permitted = 0): { readonly permits: AccessCheck; readonly asked: string[] } {
  const asked: string[] = [];
  return { asked, permits: ({ name }, action) => asked.push(`${name} ${action}`) <= permitted };
}
