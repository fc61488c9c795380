import { messageOf } from '#proto/base/errors.ts';
import { LABEL_WARNINGS_MAX, labelWarnings } from '#proto/types/settings/check.ts';
import { numberWarnings } from '../control/cluster-numbers.ts';
import { serviceSpecWarnings } from '../control/service-checks.ts';
import type { StoreView } from '../store/view.ts';
import { clusterView } from './convert/swarm-spec.ts';
import type { LocalSwarmInfo } from './lifecycle.ts';
import { type ClusterApiModules, DISK_FULL, type ManagerApiModules } from './manager.ts';
import { managerViews } from './nodes.ts';
import { noLeaderError, withQuorumReason } from './quorum.ts';

const TWO_MANAGERS =
  'Running Swarm in a two-manager configuration. This configuration provides no fault tolerance, and poses a high risk ' +
  'to lose control over the cluster. Refer to https://docs.docker.com/engine/swarm/admin_guide/ to configure the Swarm ' +
  'for fault-tolerance.';

/**
 * Returns the swarm part of GET /info and the `Swarm` header of /_ping, on every node. Uses only local state, so that
 * it also answers when the cluster is unavailable.
 */
export function swarmInfo(modules: Pick<ClusterApiModules, 'manager' | 'lifecycle'>): {
  readonly info: Promise<Record<string, unknown>>;
  readonly header: string;
} {
  const local = modules.lifecycle.info();
  const found = modules.manager();
  const manager = typeof found === 'string' ? undefined : found;
  return {
    // Computed on access: a ping needs only the header.
    get info() {
      return infoOf(local, manager);
    },
    header: headerOf(local, manager !== undefined),
  };
}

function headerOf({ state }: LocalSwarmInfo, isManager: boolean): string {
  return state === 'active' ? `active/${isManager ? 'manager' : 'worker'}` : state;
}

async function infoOf(
  local: LocalSwarmInfo,
  manager: ManagerApiModules | undefined,
): Promise<Record<string, unknown>> {
  const own = {
    NodeID: local.nodeId ?? '',
    NodeAddr: local.nodeAddr ?? '',
    LocalNodeState: local.state,
    ControlAvailable: manager !== undefined,
    Error: local.error ?? '',
    RemoteManagers: remoteManagers(local.managers),
  };
  if (manager === undefined) return own;
  try {
    return { ...own, ...(await ofManager(manager)) };
  } catch (error) {
    return { ...own, Error: messageOf(error) };
  }
}

async function ofManager(manager: ManagerApiModules): Promise<Record<string, unknown>> {
  const view = manager.store.view();
  const { nodes, cluster } = view;
  const managers = await managerViews(manager);
  const remote = [...managers].map(([nodeId, { addr }]) => ({ nodeId, addr }));
  const warnings = [
    ...(managers.size === 2 ? [TWO_MANAGERS] : []),
    ...specWarnings(view).take(LABEL_WARNINGS_MAX),
  ];
  return {
    ...(manager.diskFull?.() && { Error: DISK_FULL }),
    ...(manager.consensus.leadership().leader === undefined && {
      Error: messageOf(await withQuorumReason(noLeaderError(), manager)),
    }),
    RemoteManagers: remoteManagers(remote),
    Nodes: nodes.size,
    Managers: managers.size,
    ...(cluster && { Cluster: clusterView(cluster) }),
    ...(warnings.length > 0 && { Warnings: warnings }),
  };
}

/** Yields warnings for `docker info`: Docker's client shows none when it updates the swarm or a node, or deploys a stack. */
function* specWarnings({ cluster, nodes, services }: StoreView): Generator<string, void> {
  if (cluster !== undefined) yield* numberWarnings(cluster.spec);
  yield* labelWarnings('swarm', cluster?.spec.labels);
  for (const { id, spec, description } of nodes.all())
    for (const warning of [
      ...labelWarnings('node', spec.labels),
      ...labelWarnings('engine', description?.engine.labels),
    ])
      yield `node ${description?.hostname ?? id}: ${warning}`;
  for (const { spec } of services.all())
    for (const warning of serviceSpecWarnings(spec)) yield `service ${spec.name}: ${warning}`;
}

function remoteManagers(managers: LocalSwarmInfo['managers']): unknown {
  if (managers.length === 0) return null;
  return managers.map(({ nodeId, addr }) => ({ NodeID: nodeId, Addr: addr }));
}
