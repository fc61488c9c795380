import type { RequestLine, Route } from './router.ts';
import type { ApiRequest, Reply } from './types.ts';

/* Managers pass the builds of members to a worker. */

/** Answers a member's request on this node, or through the worker that builds for the member. */
export type BuildRelay = (route: Route, request: ApiRequest) => Promise<Reply>;

/** Clients ask for the version to learn whether their builder responds. */
const FOR_BUILDER: readonly RequestLine[] = [
  'POST /grpc',
  'POST /session',
  'POST /build',
  'POST /build/cancel',
  'GET /version',
];

/** Whether a route belongs to the node that builds. Uploaded images and directories stay on the manager. */
export function isForBuilder({ line }: Pick<Route, 'line'>): boolean {
  return FOR_BUILDER.includes(line);
}
