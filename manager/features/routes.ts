import type { Route } from '#proto/http/router.ts';
import { accessRoutes } from '../access/api/logins.ts';
import type { AccessManager } from '../access/api/manager.ts';
import { oidcRoutes } from '../access/api/oidc.ts';
import { projectRoutes } from '../access/api/projects.ts';
import { sessionRoutes } from '../access/api/sessions.ts';
import { diskRoutes } from '../access/relay/routes.ts';
import { attachmentCallRoutes } from '../api/attachments.ts';
import { explainRoutes } from '../api/explain.ts';
import { fleetRoutes } from '../api/fleet.ts';
import { type Handlers, handlersOf } from '../api/handlers.ts';
import type { ClusterApiModules } from '../api/manager.ts';
import { networkCallRoutes, networkKeyRoutes } from '../api/networks.ts';
import { nodeRoutes } from '../api/nodes.ts';
import { revisionRoutes } from '../api/revisions/revisions.ts';
import { secretAndConfigRoutes } from '../api/secrets-and-configs.ts';
import { serviceRoutes } from '../api/services.ts';
import { swarmRoutes } from '../api/swarm.ts';
import { taskRoutes } from '../api/tasks.ts';
import { builderRoutes } from '../deployments/api/builder.ts';
import { stackHistoryRoutes } from '../deployments/api/history.ts';
import { releaseRoutes } from '../deployments/api/releases.ts';
import { deploymentRoutes } from '../deployments/api/routes.ts';
import { planRoutes } from '../deployments/forecast/routes.ts';
import { nodeImagesRoute } from '../deployments/images/kept.ts';
import { type ImageCheckManager, imageCheckRoutes } from '../deployments/outdated/routes.ts';
import { certificateRoutes } from '../ingress/certificates/routes.ts';
import { dnsRoutes } from '../ingress/dns/routes.ts';
import { httpRouteListRoutes } from '../ingress/list.ts';
import { lifecycleRoutes } from '../lifecycle/routes.ts';
import type { AlertManager } from '../observe/alerts/routes.ts';
import { alertRoutes } from '../observe/alerts/routes.ts';
import { exportRoutes } from '../observe/export/routes.ts';
import { watchRoutes } from '../observe/feed/routes.ts';
import { loadRoutes } from '../observe/history/load-routes.ts';
import type { HistoryManager } from '../observe/history/routes.ts';
import { historyRoutes } from '../observe/history/routes.ts';
import type { LogManager } from '../observe/logs/routes.ts';
import { logRoutes } from '../observe/logs/routes.ts';
import { networkRuleRoutes } from '../observe/network/routes.ts';
import { statusRoutes } from '../observe/status/routes.ts';
import { restoreTestRoutes } from '../restore-tests/routes.ts';
import { managersBackupRoutes } from '../volumes/backups/routes.ts';
import { volumeCallRoutes } from '../volumes/node-calls.ts';
import type { CatalogModules } from '../volumes/restores/catalog.ts';
import { restoreRoutes } from '../volumes/restores/routes.ts';
import { volumeRoutes } from '../volumes/routes.ts';
import type { WholeControl } from './control.ts';

/** A running manager, with what its features need. */
export type WholeManager = AccessManager &
  AlertManager &
  HistoryManager &
  ImageCheckManager &
  LogManager & { readonly control: WholeControl };

type FeatureModules = ClusterApiModules<WholeManager> & Partial<CatalogModules>;

/**
 * Returns the cluster routes of the Engine API. Network routes are part of the node's API, which uses
 * `clusterNetworkProvider`.
 */
export function clusterRoutes(modules: FeatureModules): Route[] {
  return [...routesOf(handlersOf(modules), modules), ...watchRoutes(modules)];
}

/**
 * Returns the routes for requests that other managers forward to the leader: the cluster routes, changes of networks and of
 * attachments, and reports of volumes.
 */
export function leaderRoutes(modules: FeatureModules): Route[] {
  const handlers = handlersOf(modules);
  return [
    ...routesOf(handlers, modules),
    ...networkCallRoutes(handlers, modules),
    ...attachmentCallRoutes(handlers),
    ...volumeCallRoutes(handlers),
  ];
}

/** Returns the routes of the requests that POST /shoal/plan can simulate. */
function plannedRoutes(modules: ClusterApiModules<WholeManager>): Route[] {
  const handlers = handlersOf(modules);
  return [
    ...serviceRoutes(handlers, modules),
    ...secretAndConfigRoutes(handlers),
    ...nodeRoutes(handlers),
    ...volumeRoutes(handlers, modules),
    ...restoreRoutes(handlers, { clock: modules.clock }),
    ...networkCallRoutes(handlers, modules),
  ];
}

function routesOf(handlers: Handlers<WholeManager>, modules: FeatureModules): Route[] {
  return [
    ...swarmRoutes(handlers, modules),
    ...nodeRoutes(handlers),
    ...serviceRoutes(handlers, modules),
    ...taskRoutes(handlers),
    ...logRoutes(handlers),
    ...secretAndConfigRoutes(handlers),
    ...networkKeyRoutes(handlers),
    ...networkRuleRoutes(handlers, modules),
    ...explainRoutes(handlers, modules),
    ...loadRoutes(handlers),
    ...historyRoutes(handlers, modules),
    ...diskRoutes(modules),
    ...statusRoutes(handlers, modules),
    ...alertRoutes(handlers, modules),
    ...exportRoutes(handlers, modules),
    ...httpRouteListRoutes(handlers, modules),
    ...revisionRoutes(handlers, modules),
    ...lifecycleRoutes(handlers),
    ...stackHistoryRoutes(handlers),
    ...deploymentRoutes(handlers, modules),
    ...releaseRoutes(handlers),
    ...imageCheckRoutes(handlers, modules),
    ...builderRoutes(handlers, modules),
    ...volumeRoutes(handlers, modules),
    ...restoreRoutes(handlers, modules),
    ...restoreTestRoutes(handlers),
    ...managersBackupRoutes(handlers),
    ...fleetRoutes(handlers, modules.clock),
    nodeImagesRoute(handlers),
    ...certificateRoutes(handlers, modules.clock),
    ...dnsRoutes(handlers, modules.clock),
    ...accessRoutes(handlers, modules),
    ...sessionRoutes(handlers, modules),
    ...projectRoutes(handlers),
    ...oidcRoutes(handlers),
    ...planRoutes(handlers, modules, plannedRoutes),
  ];
}
