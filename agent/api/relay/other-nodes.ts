import { subcodeOf } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import { isAboutContainer, type TaskRelay } from '#proto/http/task-relay.ts';
import type { ApiRequest, Reply } from '#proto/http/types.ts';
import { TASK_CALLER_PREFIX } from '#proto/types/access/caller.ts';

/** Returns the relay of this node's manager; undefined if it runs none. */
type RelayOf = () => Promise<TaskRelay> | undefined;

/** Returns routes that try the tasks of the cluster for a container or an exec that this node does not have. */
export function withClusterTasks(routes: readonly Route[], relayOf: RelayOf): Route[] {
  return routes.map((route) =>
    isAboutContainer(route) ? { ...route, handle: (request) => answer(route, request, relayOf) } : route,
  );
}

async function answer(route: Route, given: ApiRequest, relayOf: RelayOf): Promise<Reply> {
  // The socket of a task answers alike on managers and workers: about its own node.
  if (given.forwardedBy !== undefined || given.caller.name.startsWith(TASK_CALLER_PREFIX))
    return route.handle(given);
  const request = withKeptJson(given);
  try {
    return await route.handle(request);
  } catch (error) {
    const reply = subcodeOf(error) === 'no-container' ? await (await relayOf())?.(route, request) : undefined;
    if (reply === undefined) throw error;
    return reply;
  }
}

/** Some handlers read the body before they look for the container. */
function withKeptJson(request: ApiRequest): ApiRequest {
  let body: Promise<unknown> | undefined;
  return {
    ...request,
    json<T>() {
      body ??= request.json();
      return body as Promise<T>;
    },
  };
}
