import { DATA_ROUTES } from '#proto/api/node.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { caller as callerConverter } from '#proto/convert/access/caller.ts';
import type { RelayStart } from '#proto/gen/shoal.ts';
import type { Api } from '#proto/http/dispatch.ts';
import type { Ownership } from '#proto/http/ownership.ts';
import type { Route } from '#proto/http/router.ts';
import { serveConnection } from '#proto/http/server.ts';
import { isAboutContainer } from '#proto/http/task-relay.ts';
import type { RelayedBuild } from '#proto/http/types.ts';
import { relayService } from '#proto/rpc/relay.ts';
import type { Implementation } from '#proto/rpc/types.ts';

const ABOUT_NODE: readonly string[] = [
  ...Object.keys(DATA_ROUTES),
  'GET /images/json',
  'DELETE /images/{name*}',
];

interface Modules {
  /** The API of this node, once the daemon has started. */
  readonly wholeApi: Promise<Api>;
  readonly log: Log;
}

/**
 * Serves the requests that managers pass to this node, under the rules for their callers. Offer it to managers only. The
 * manager writes the audit records, except for builds, whose requests it does not see.
 */
export function managerRelayService(modules: Modules): Implementation<'ApiRelay'> {
  return relayService(async (connection, start, { peer }) => {
    if (!start.caller || peer === undefined) throw invalid('the relay of a manager must name its caller');
    const api = await modules.wholeApi;
    const caller = callerConverter.fromWire(start.caller);
    if (start.forBuilds) {
      const { builderId, buildId } = start;
      const build = { managerId: peer.nodeId, ...(builderId && { builderId }), ...(buildId && { buildId }) };
      return serveConnection({ ...forBuilds(api, build), caller }, connection, modules);
    }
    const { routes, permits } = api;
    const origin = { forwardedBy: peer.nodeId, ownership: ownershipIn(start) };
    const offered = routes
      .filter((route) => isAboutContainer(route) || ABOUT_NODE.includes(route.line))
      .map((route): Route => ({ ...route, handle: (request) => route.handle({ ...request, ...origin }) }));
    serveConnection({ routes: offered, permits, caller }, connection, modules);
  });
}

function forBuilds(api: Api, relayedBuild: RelayedBuild): Api {
  const isOffered = ({ action, line }: Route): boolean =>
    action === 'ping' || (action === 'build' && line !== 'POST /shoal/builders/{id}/connect');
  const lazyRoutes = async (): Promise<Route[]> => ((await api.lazyRoutes?.()) ?? []).filter(isOffered);
  const routes = api.routes
    .filter(isOffered)
    .map((route): Route => ({ ...route, handle: (request) => route.handle({ ...request, relayedBuild }) }));
  return { ...api, routes, lazyRoutes };
}

/** The manager has answered in advance, for the one task that the request names. */
function ownershipIn({ task }: RelayStart): Ownership {
  return {
    projectsOf: (_caller, kind, names) =>
      Promise.resolve(
        names.map((name) => (kind === 'service id' && name === task?.serviceId ? task.project : '')),
      ),
    checkEntry: (_caller, taskId) =>
      task?.mayEnter && task.id === taskId
        ? Promise.resolve()
        : Promise.reject(
            new ShoalError('FORBIDDEN', `the manager has not admitted the caller to task ${taskId}`),
          ),
  };
}
