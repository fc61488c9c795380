import { type Route, route } from '../http/router.ts';
import type { ApiHandler, EmptyReply, JsonReply, Reply } from '../http/types.ts';
import { ACCESS_ROUTES } from './access.ts';
import { ALERT_ROUTES } from './alerts.ts';
import { BUILD_ROUTES } from './builds.ts';
import { DNS_ROUTES } from './dns.ts';
import { FLEET_ROUTES } from './fleet.ts';
import { INGRESS_ROUTES } from './ingress.ts';
import { MANAGER_ROUTES } from './managers.ts';
import { NETWORK_ROUTES } from './network.ts';
import { NODE_ROUTES } from './node.ts';
import { OBSERVING_ROUTES } from './observing.ts';
import { PLAN_ROUTES } from './plans.ts';
import { PROJECT_ROUTES } from './projects.ts';
import { RELEASE_ROUTES } from './releases.ts';
import { RESTORE_TEST_ROUTES } from './restore-tests.ts';
import { RESTORE_ROUTES } from './restores.ts';
import { SERVICE_ROUTES } from './services.ts';
import { SINGLE_SIGN_ON_ROUTES } from './single-sign-on.ts';
import { STACK_ROUTES } from './stacks.ts';
import { VOLUME_ROUTES } from './volumes.ts';
import { WATCH_ROUTES } from './watch.ts';

/** The routes that Docker's API does not have. Their handlers, the clients, the reference and the OpenAPI document follow from it. */
export const OWN_ROUTES = {
  ...STACK_ROUTES,
  ...RELEASE_ROUTES,
  ...BUILD_ROUTES,
  ...SERVICE_ROUTES,
  ...PLAN_ROUTES,
  ...VOLUME_ROUTES,
  ...RESTORE_ROUTES,
  ...RESTORE_TEST_ROUTES,
  ...INGRESS_ROUTES,
  ...DNS_ROUTES,
  ...NETWORK_ROUTES,
  ...OBSERVING_ROUTES,
  ...WATCH_ROUTES,
  ...ALERT_ROUTES,
  ...PROJECT_ROUTES,
  ...ACCESS_ROUTES,
  ...SINGLE_SIGN_ON_ROUTES,
  ...MANAGER_ROUTES,
  ...FLEET_ROUTES,
  ...NODE_ROUTES,
};

export type OwnShapes = {
  [Line in keyof typeof OWN_ROUTES]: NonNullable<(typeof OWN_ROUTES)[Line]['shape']>;
};

export type BodyOf<Line extends keyof OwnShapes> = OwnShapes[Line] extends { body: infer Body }
  ? Body
  : never;

/** What the handler of a route must return. */
export type Answer<Line extends keyof OwnShapes> = OwnShapes[Line] extends { reply: infer Body }
  ? JsonReply<Body>
  : OwnShapes[Line] extends { lines: unknown } | { streams: string }
    ? Reply
    : EmptyReply;

/** Returns a declared route with its handler. */
export function implement<Line extends keyof OwnShapes>(
  line: Line,
  handle: ApiHandler<NoInfer<Answer<Line>>>,
): Route {
  return route(line, OWN_ROUTES[line].action, handle as ApiHandler);
}
