import { FAILURES, type FailureCode, ShoalError } from '#proto/base/errors.ts';
import { type LeaderResponse, runOnLeader } from './forward.ts';
import { freshView } from './handlers.ts';
import { type ClusterApiModules, type ManagerApiModules, requireManager } from './manager.ts';
import { withQuorumReason } from './quorum.ts';

/** A change as a request to the leader; see `leaderRoutes`. */
export interface LeaderChange {
  readonly method: string;
  readonly target: string;
  readonly body: unknown;
}

/** Makes a change on the leader: `local` if this manager leads, else the request. */
export async function changeOnLeader<T>(
  modules: Pick<ClusterApiModules, 'manager' | 'clock'>,
  { method, target, body }: LeaderChange,
  local: (manager: ManagerApiModules) => Promise<T>,
): Promise<T> {
  const manager = requireManager(modules);
  const bytes = Buffer.from(body === undefined ? '' : JSON.stringify(body));
  const headers = body === undefined ? {} : { 'content-type': 'application/json' };
  const change = runOnLeader<T>(manager, modules.clock, {
    call: { method, target, headers, body: bytes },
    signal: new AbortController().signal,
    local: async () => {
      await freshView({ ...manager, clock: modules.clock });
      return local(manager);
    },
    remote: resultOf,
  });
  return withQuorumLoss(manager, change);
}

/** Adds the reason to an error that there is no leader, if it is known. */
export function withQuorumLoss<T>(manager: ManagerApiModules, call: Promise<T>): Promise<T> {
  return call.catch(async (error: unknown) => {
    throw await withQuorumReason(error, manager);
  });
}

function resultOf<T>({ status, body }: LeaderResponse): T {
  const text = Buffer.from(body).toString();
  const value: unknown = text === '' ? undefined : JSON.parse(text);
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
