import type { Route } from './router.ts';
import type { ApiRequest, Reply } from './types.ts';

/* Managers pass requests about the container of a task to the node of that task. */

/** Answers a request for a container or exec that this node does not have. Returns undefined if it belongs to no task. */
export type TaskRelay = (route: Route, request: ApiRequest) => Promise<Reply | undefined>;

/** Whether a route reads or enters one container. Routes that change a container stay on their node: managers own the tasks. */
export function isAboutContainer({ line, action }: Pick<Route, 'line' | 'action'>): boolean {
  return action !== 'engine' && /^\w+ (\/shoal)?\/(containers|exec)\/\{/.test(line);
}
