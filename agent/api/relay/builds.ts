import { ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { type BuildRelay, isForBuilder } from '#proto/http/build-relay.ts';
import type { Route } from '#proto/http/router.ts';
import type { ApiRequest } from '#proto/http/types.ts';
import type { Client } from '#proto/rpc/types.ts';

interface Modules {
  /** Returns the relay of this node's manager; undefined if it runs none. */
  readonly relay: () => BuildRelay | undefined;
  /** Returns undefined if this node does not know that manager. */
  readonly resultsOf: (managerId: string) => Client<'BuildResults'> | undefined;
  readonly log: Log;
}

const STORE_MS_MAX = 60 * 60_000;
const RECORD_MS_MAX = 5_000;

/** Returns routes by which a manager passes the builds of members to a worker, and a worker returns their results. */
export function withClusterBuilds(routes: readonly Route[], modules: Modules): Route[] {
  const handlerOf =
    (route: Route): Route['handle'] =>
    (request) => {
      if (request.caller.rights.isAdministrator) return route.handle(request);
      return modules.relay()?.(route, request) ?? route.handle(forManager(request, modules));
    };
  return routes.map((route) => (isForBuilder(route) ? { ...route, handle: handlerOf(route) } : route));
}

/** Returns the request with its images and audit records going to the manager that has relayed it. */
function forManager(request: ApiRequest, { resultsOf, log }: Modules): ApiRequest {
  const { managerId, buildId } = request.relayedBuild ?? {};
  if (managerId === undefined || buildId === undefined) return request;
  const results = resultsOf(managerId);
  if (results === undefined)
    throw new ShoalError('UNAVAILABLE', `this worker does not know manager ${managerId} yet: try again`);
  const store = async (names: readonly string[], digest: string, signal: AbortSignal): Promise<void> => {
    await results.store({ buildId, names, digest }, { signal, timeoutMs: STORE_MS_MAX });
  };
  const recordCall = (names: string, status: number): void => {
    results
      .record({ buildId, names, status }, { timeoutMs: RECORD_MS_MAX })
      .catch((err: unknown) => log.warn('cannot report a build to its manager', { names, err }));
  };
  return { ...request, recordCall, buildTerms: { receiver: { id: managerId, store } } };
}
