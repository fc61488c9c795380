import { type AccessCheck, ADMINISTRATOR, mayTake } from '#proto/http/access.ts';
import { answerCall, type Call } from '#proto/http/call.ts';
import type { Route } from '#proto/http/router.ts';
import type { EncodedReply } from '#proto/http/write-reply.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { Role } from '#proto/types/access/rights.ts';

/** Caller and check of a daemon's listener. */
export const ADMINISTERED = { caller: ADMINISTRATOR, permits: mayTake };

/** Sends a request of the administrator to routes, without a socket. */
export function callRoutes(
  routes: readonly Route[],
  call: Omit<Call, 'caller'>,
  signal = new AbortController().signal,
): Promise<EncodedReply> {
  return answerCall({ routes, permits: mayTake }, { ...call, caller: ADMINISTRATOR }, signal);
}

/** Returns a check that records each question as `CALLER ACTION`, and permits only the first `permitted` ones. */
export function recordingCheck(permitted = 0): { readonly permits: AccessCheck; readonly asked: string[] } {
  const asked: string[] = [];
  return { asked, permits: ({ name }, action) => asked.push(`${name} ${action}`) <= permitted };
}

/** Returns a caller with a role in each of some projects: `callerOf('ann', { shop: 'deployer' })`. */
export function callerOf(name: string, roles: Readonly<Record<string, Role>> = {}): Caller {
  const grants = Object.entries(roles).map(([project, role]) => ({ project, role }));
  return {
    name,
    credential: `${name}-credential`,
    address: '127.0.0.1',
    rights: { isAdministrator: false, grants },
  };
}
