import { ShoalError } from '#proto/base/errors.ts';
import type { RequestLine, Route } from '#proto/http/router.ts';
import { type ApiRequest, json, type Reply } from '#proto/http/types.ts';
import {
  createExec,
  inspectContainer,
  listOwnContainers,
  listProcesses,
  onContainer,
  useExec,
} from './containers.ts';
import { streamOwnEvents } from './events.ts';
import { describeNode } from './info.ts';
import { scrapeOwnSeries } from './metrics.ts';
import {
  createClusterNetwork,
  inspectClusterNetwork,
  listClusterNetworks,
  pruneClusterNetworks,
  removeClusterNetwork,
} from './networks.ts';
import { onlyAdministrators, type Rule, type ScopeModules, visibleProjects } from './scope.ts';
import { inspectVolume, listOwnVolumes, measureOwnDiskUsage } from './volumes.ts';

const unchanged: Rule = ({ handle, request }) => handle(request);
const ofOwnContainer = onContainer(unchanged);

/** A service of another project has no tasks, like one that does not exist. */
const listConnections: Rule = async (scope) =>
  (await visibleProjects(scope, 'service id', [scope.request.ref])).size > 0 ? unchanged(scope) : json([]);

/** Images are the administrator's. `docker inspect` goes on to other kinds of objects only after "not found". */
const findNoImage: Rule = ({ request }) => {
  throw new ShoalError('NOT_FOUND', `No such image: ${request.ref} (only administrators see images)`);
};

/** How the routes of one node answer callers who are not administrators. A route without a rule refuses them. */
const RULES: Readonly<Partial<Record<RequestLine, Rule>>> = {
  'GET /_ping': unchanged,
  'HEAD /_ping': unchanged,
  'GET /version': unchanged,
  'GET /plugins': unchanged,
  'GET /info': describeNode,
  'GET /system/df': measureOwnDiskUsage,
  'GET /events': streamOwnEvents,
  'GET /metrics': scrapeOwnSeries,
  'GET /shoal/services/{id}/connections': listConnections,

  'GET /containers/json': listOwnContainers,
  'GET /containers/{id*}/json': inspectContainer,
  'GET /containers/{id}/top': listProcesses,
  'GET /containers/{id}/logs': ofOwnContainer,
  'GET /containers/{id}/stats': ofOwnContainer,
  'GET /containers/{id}/changes': ofOwnContainer,
  'POST /containers/{id}/wait': ofOwnContainer,
  'POST /containers/{id}/attach': ofOwnContainer,
  'GET /containers/{id}/attach/ws': ofOwnContainer,
  'POST /containers/{id}/resize': ofOwnContainer,
  'GET /containers/{id}/export': ofOwnContainer,
  'HEAD /containers/{id}/archive': ofOwnContainer,
  'GET /containers/{id}/archive': ofOwnContainer,
  'PUT /containers/{id}/archive': ofOwnContainer,
  'POST /containers/{id}/exec': createExec,
  'POST /exec/{id}/start': useExec,
  'POST /exec/{id}/resize': useExec,
  'GET /exec/{id}/json': useExec,
  'GET /shoal/exec/{id}/ws': useExec,
  'POST /shoal/exec/{id}/kill': useExec,
  'POST /shoal/containers/{id}/connect': ofOwnContainer,

  'GET /images/{name*}/json': findNoImage,

  'GET /volumes': listOwnVolumes,
  'GET /volumes/{name}': inspectVolume,

  'GET /networks': listClusterNetworks,
  'GET /networks/': listClusterNetworks,
  'GET /networks/{id}': inspectClusterNetwork,
  'POST /networks/create': createClusterNetwork,
  'POST /networks/prune': pruneClusterNetworks,
  'DELETE /networks/{id}': removeClusterNetwork,
};

export function answerByRule(
  { line, handle }: Route,
  request: ApiRequest,
  modules: ScopeModules,
): Promise<Reply> | Reply {
  const rule = RULES[line];
  if (rule === undefined) throw onlyAdministrators(line);
  return rule({ ...modules, request, handle, ownership: () => request.ownership ?? modules.ownership() });
}
