import { ShoalError } from '#proto/base/errors.ts';
import { storageRuns } from '#proto/convert/backup.ts';
import { reportedVolume, repositoryAccess } from '#proto/convert/volume.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import { type Route, route } from '#proto/http/router.ts';
import { emptyReply, json } from '#proto/http/types.ts';
import type { CallInfo, Implementation } from '#proto/rpc/types.ts';
import type { NodeId, TaskId } from '#proto/types/ids.ts';
import { refuseReadOnly } from '#proto/types/trial.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import { RUNS_PER_NODE_MAX, type StorageRun } from '#proto/types/volumes/connections.ts';
import { repositoryAccessOf, repositoryOfVolume } from '#proto/types/volumes/repository.ts';
import { leaseHolderOf } from '#proto/types/volumes/rules.ts';
import { freshView, type Handlers, handlersOf } from '../api/handlers.ts';
import { changeOnLeader } from '../api/leader-change.ts';
import { type ClusterApiModules, requireManager } from '../api/manager.ts';
import { countedUsage } from '../leader/usage-counters.ts';
import { writerHostnameOf } from '../orchestrator/hostnames/slots.ts';
import { mayDepart } from '../orchestrator/volumes/operations/departure.ts';
import type { StoreView } from '../store/view.ts';
import type { NodeRuns } from './backups/connections.ts';
import { PartLookups } from './backups/part-lookups.ts';
import { type PartsModules, partOf } from './backups/parts.ts';
import { boundedReport, type NodeReport, planReport } from './reports.ts';
import type { VolumeManager } from './routes.ts';
import { clientAddressesOf, planServing, type ServingReport } from './serving.ts';

/* Nodes report their volumes through any manager, which forwards a report to the leader if it changes something. */

type Modules = Pick<ClusterApiModules<VolumeManager>, 'manager' | 'clock' | 'permits'>;

/** Returns the RPC service for nodes. A node speaks only for itself. */
export function volumeService(modules: Modules & PartsModules): Implementation<'Volumes'> {
  const lookups = new PartLookups(modules);
  const api = { routes: volumeCallRoutes(handlersOf(modules)), permits: modules.permits };
  return {
    async report(request, call) {
      const volumes = boundedReport(request.volumes.map((each) => reportedVolume.fromWire(each)));
      const manager = requireManager(modules);
      const view = await freshView(manager, modules.clock, call.signal);
      const body: NodeReport = { nodeId: memberOf(view, call), volumes };
      const atMs = modules.clock.wallMs();
      const { changes } = planReport(view, body, atMs);
      if (changes.length === 0) return {};
      // This manager has authenticated the node, and makes the change with its own rights.
      await changeOnLeader(api, { caller: ADMINISTRATOR, method: 'POST', target: '/volume-reports', body });
      return {};
    },
    async shareConnections(request, call) {
      const body: NodeRuns = {
        nodeId: memberOf(requireManager(modules).store.view(), call),
        runs: storageRuns.fromWire(request).runs.slice(0, RUNS_PER_NODE_MAX),
      };
      const change = { caller: ADMINISTRATOR, method: 'POST', target: '/storage-runs', body };
      return storageRuns.toWire({ runs: await changeOnLeader<StorageRun[]>(api, change) });
    },
    async mayDepart(_request, call) {
      const view = await freshView(requireManager(modules), modules.clock, call.signal);
      const nodeId = memberOf(view, call);
      return mayDepart(view, nodeId, { usage: await countedUsage(view), nowMs: modules.clock.wallMs() });
    },
    async repository({ volume }, call) {
      const view = await freshView(requireManager(modules), modules.clock, call.signal);
      const whole = repositoryFor(view, memberOf(view, call), volume);
      const hasParts = await lookups.hasParts(view, whole, call.signal);
      return repositoryAccess.toWire(hasParts ? partOf(whole, 'volumes', view.cluster) : whole);
    },
  };
}

/** Returns the RPC service that renews leases. Its read barrier shows that no failover had begun when the node asked. */
export function leaseService(modules: Modules): Implementation<'VolumeLeases'> {
  const api = { routes: volumeCallRoutes(handlersOf(modules)), permits: modules.permits };
  return {
    async renew({ names, serving, taskIds }, call) {
      const view = await freshView(requireManager(modules), modules.clock, call.signal);
      const nodeId = memberOf(view, call);
      const granted = names.filter((name) => leaseHolderOf(view.volumes.get(name)) === nodeId);
      const body: ServingReport = { nodeId, names: serving, taskIds: taskIds as TaskId[] };
      const change = { caller: ADMINISTRATOR, method: 'POST', target: '/serving-reports', body };
      // The grant stands without the record. The keeper reports again, and a leader before 0.7.0 lacks the route.
      if (planServing(view, body, modules.clock.wallMs()).changes.length > 0)
        await changeOnLeader(api, change).catch(() => undefined);
      return { names: granted, serving: [], taskIds: [], addresses: clientAddressesOf(view, body) };
    },
  };
}

/** Returns the routes for calls that other managers forward. Each names the node that sent it. */
export function volumeCallRoutes({ writes }: Handlers<VolumeManager>): Route[] {
  const report = writes(async ({ control }, request) => {
    await control.volumes.report(await request.json<NodeReport>());
    return emptyReply();
  });
  const serving = writes(async ({ control }, request) => {
    await control.volumes.reportServing(await request.json<ServingReport>());
    return emptyReply();
  });
  const share = writes(async ({ control, consensus }, request) =>
    json(await control.volumes.shareConnections(await request.json<NodeRuns>(), consensus.leadership().term)),
  );
  return [
    route('POST /volume-reports', 'administer', report),
    route('POST /serving-reports', 'administer', serving),
    route('POST /storage-runs', 'administer', share),
  ];
}

function memberOf({ nodes }: StoreView, { peer }: CallInfo): NodeId {
  if (peer === undefined) throw new ShoalError('UNAUTHENTICATED', 'calls about volumes need a certificate');
  if (nodes.get(peer.nodeId) !== undefined) return peer.nodeId;
  throw new ShoalError('FORBIDDEN', `node ${peer.nodeId} is not part of the swarm`);
}

function repositoryFor(view: StoreView, nodeId: NodeId, name: string): RepositoryAccess {
  const volume = view.volumes.get(name);
  const operation = volume?.operation;
  if (operation?.nodeId === nodeId && (operation.kind === 'backup' || operation.kind === 'restore')) {
    const hostname = writerHostnameOf(view, name);
    return { ...repositoryOfVolume(view, name), ...(hostname && { hostname }) };
  }
  if (volume?.log && [volume.log.chain, ...volume.log.copies].some((each) => each?.nodeId === nodeId)) {
    refuseReadOnly(view.cluster);
    return repositoryAccessOf(view, volume.labels);
  }
  throw new ShoalError('FORBIDDEN', `node ${nodeId} runs no backup or restore of volume ${name}`);
}
