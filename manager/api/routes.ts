import type { Route } from '#proto/http/router.ts';
import { accessRoutes } from '../access/login/routes.ts';
import { sessionRoutes } from '../access/login/session-routes.ts';
import { oidcRoutes } from '../access/oidc/routes.ts';
import { projectRoutes } from '../access/projects/routes.ts';
import { alertRoutes } from '../alerts/routes.ts';
import { watchRoutes } from '../console/feed/routes.ts';
import { exportRoutes } from '../export/routes.ts';
import { historyRoutes } from '../history/routes.ts';
import { diskRoutes } from '../relay/routes.ts';
import { statusRoutes } from '../status/routes.ts';
import { attachmentCallRoutes } from './attachments.ts';
import { certificateRoutes } from './certificates/routes.ts';
import { deploymentRoutes } from './deployments/routes.ts';
import { explainRoutes } from './explain.ts';
import { type Handlers, handlersOf } from './handlers.ts';
import { httpRouteListRoutes } from './ingress/list.ts';
import { loadRoutes } from './load.ts';
import { logRoutes } from './logs.ts';
import type { ClusterApiModules } from './manager.ts';
import { networkCallRoutes, networkKeyRoutes } from './networks.ts';
import { nodeRoutes } from './nodes.ts';
import { planRoutes } from './plan.ts';
import { revisionRoutes } from './revisions/revisions.ts';
import { stackHistoryRoutes } from './revisions/stack-history.ts';
import { secretAndConfigRoutes } from './secrets-and-configs.ts';
import { serviceRoutes } from './services.ts';
import { swarmRoutes } from './swarm.ts';
import { taskRoutes } from './tasks.ts';
import { managersBackupRoutes } from './volumes/backup-routes.ts';
import { volumeCallRoutes } from './volumes/node-calls.ts';
import { volumeRoutes } from './volumes/routes.ts';

/**
 * Returns the cluster routes of the Engine API. Network routes are part of the node's API, which uses
 * `clusterNetworkProvider`.
 */
export function clusterRoutes(modules: ClusterApiModules): Route[] {
  return [...routesOf(handlersOf(modules), modules), ...watchRoutes(modules)];
}

/**
 * Returns the routes for requests that other managers forward to the leader: the cluster routes, changes of networks and of
 * attachments, and reports of volumes.
 */
export function leaderRoutes(modules: ClusterApiModules): Route[] {
  const handlers = handlersOf(modules);
  return [
    ...routesOf(handlers, modules),
    ...networkCallRoutes(handlers, modules),
    ...attachmentCallRoutes(handlers),
    ...volumeCallRoutes(handlers),
  ];
}

/** Returns the routes of the requests that POST /shoal/plan can simulate. */
function plannedRoutes(modules: ClusterApiModules): Route[] {
  const handlers = handlersOf(modules);
  return [
    ...serviceRoutes(handlers),
    ...secretAndConfigRoutes(handlers),
    ...nodeRoutes(handlers),
    ...volumeRoutes(handlers, modules),
    ...networkCallRoutes(handlers, modules),
  ];
}

function routesOf(handlers: Handlers, modules: ClusterApiModules): Route[] {
  return [
    ...swarmRoutes(handlers, modules),
    ...nodeRoutes(handlers),
    ...serviceRoutes(handlers),
    ...taskRoutes(handlers),
    ...logRoutes(handlers),
    ...secretAndConfigRoutes(handlers),
    ...networkKeyRoutes(handlers),
    ...explainRoutes(handlers, modules),
    ...loadRoutes(handlers),
    ...historyRoutes(handlers, modules),
    ...diskRoutes(modules),
    ...statusRoutes(handlers, modules),
    ...alertRoutes(handlers, modules),
    ...exportRoutes(handlers, modules),
    ...httpRouteListRoutes(handlers, modules),
    ...revisionRoutes(handlers, modules),
    ...stackHistoryRoutes(handlers),
    ...deploymentRoutes(handlers, modules),
    ...volumeRoutes(handlers, modules),
    ...managersBackupRoutes(handlers),
    ...certificateRoutes(handlers, modules.clock),
    ...accessRoutes(handlers, modules),
    ...sessionRoutes(handlers, modules),
    ...projectRoutes(handlers),
    ...oidcRoutes(handlers),
    ...planRoutes(handlers, modules, plannedRoutes),
  ];
}
