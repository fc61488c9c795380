import type { BuilderView } from '#proto/api/builds.ts';
import { implement } from '#proto/api/routes.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import { splice } from '#proto/http/splice.ts';
import { type ApiRequest, boolQuery, json } from '#proto/http/types.ts';
import { mayUseManagers } from '#proto/types/access/confinement.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import type { Handlers } from '../../api/handlers.ts';
import { type ClusterApiModules, requireManager } from '../../api/manager.ts';
import { connectForBuilds, OpenCalls } from '../../api/node-call.ts';
import { buildProjectFor } from '../../control/images/names.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import { type BuilderChoice, chooseBuilder, chooseReceiver, chooseWorker } from '../plan/images/builder.ts';
import { buildsOnManagers, buildWorkers, describeBuilders } from './builder-facts.ts';
import type { DeploymentManager } from './manager.ts';

/** Returns the routes that choose the node that builds, and connect a client to it. */
export function builderRoutes(
  { reads }: Pick<Handlers<DeploymentManager>, 'reads'>,
  modules: ClusterApiModules,
): Route[] {
  const calls = new OpenCalls();
  return [
    implement(
      'GET /shoal/stacks/{name}/builder',
      reads(async (view, request, manager) => {
        const choice = await choose(view, request, manager);
        const staysHere =
          boolQuery(request.query, 'upload') || buildsOnManagers(wholeOf(view), request.caller);
        const isLocal = choice.node.id === manager.nodeId && (staysHere || choice.problem !== undefined);
        return json(builderView(choice, isLocal));
      }),
    ),
    implement('POST /shoal/builders/{id}/connect', async (request) => {
      const { store, dialer, nodeId } = requireManager(modules);
      const { caller, signal, ref: builderId } = request;
      const node = managerFor(store.view(), request, nodeId);
      const connection = await connectForBuilds(
        node,
        { caller, signal, builderId },
        { dialer, clock: modules.clock, calls },
      );
      splice(request.hijack('application/octet-stream'), connection);
      return { kind: 'hijacked' };
    }),
  ];
}

/** Returns the manager that serves a connection. For a worker that is this manager, which passes on only the builds themselves. */
function managerFor(view: StoreView, { ref, caller }: ApiRequest, self: NodeId): Node {
  const isWorker = !caller.rights.isAdministrator && buildWorkers(view).some(({ id }) => id === ref);
  const node = view.nodes.managers.get(isWorker ? self : (ref as NodeId));
  if (node === undefined) throw new ShoalError('NOT_FOUND', `no node that can build has the id ${ref}`);
  return node;
}

async function choose(
  view: StoreView,
  { ref, query, signal, caller }: ApiRequest,
  { nodeId, control }: DeploymentManager,
): Promise<BuilderChoice> {
  const [whole, isUpload] = [wholeOf(view), boolQuery(query, 'upload')];
  const staysOnManagers = isUpload || buildsOnManagers(whole, caller);
  const project = staysOnManagers ? undefined : buildProjectFor(view, ref, caller);
  const role = project === undefined || mayUseManagers(whole, project) ? 'manager' : 'worker';
  const nodes = role === 'manager' ? [...view.nodes.managers.all()] : buildWorkers(whole);
  const stacks = [ref, query.get('of') ?? []].flat();
  const [{ local, others }, cachedOn] = await Promise.all([
    describeBuilders(view, nodes, { nodeId, without: query.getAll('without') }),
    nodes.length > 1 ? control.builtImages.builders(stacks, role, { view, nodeId, signal }) : [],
  ]);
  if (role === 'worker') return chooseWorker({ local, workers: others, cachedOn });
  const facts = { local, others, cachedOn };
  return isUpload ? chooseReceiver(facts) : chooseBuilder(facts);
}

function builderView({ node, reason, warnings, problem }: BuilderChoice, IsLocal: boolean): BuilderView {
  return {
    NodeID: node.id,
    Hostname: node.name,
    IsLocal,
    Platform: node.platform,
    Reason: reason,
    Warnings: warnings,
    ...(problem !== undefined && { Problem: problem }),
  };
}
