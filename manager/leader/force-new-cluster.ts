import type { Random } from '#proto/base/random.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Cluster, Node } from '#proto/types/objects.ts';
import type { ClusterSpec } from '#proto/types/specs.ts';
import type { NodeAvailability } from '#proto/types/states.ts';
import { unlockKeyFor } from '../ca/unlock-key.ts';
import { mergedSpec } from '../control/cluster.ts';
import { CLUSTER_DEFAULTS } from '../control/cluster-defaults.ts';
import type { SuppliedRoot } from '../control/root.ts';
import { isOperating, put, withdrawn } from '../orchestrator/volumes/operations/operation.ts';
import type { Change } from '../store/changes.ts';
import { withoutStoredFields } from '../store/unstored.ts';
import type { StoreView } from '../store/view.ts';

/*
 * The first write of a manager that continues the cluster alone: after the quorum was lost (--force-new-cluster), or
 * from a backup.
 */

const S_MS = 1_000;
const EPOCH_MAX = 2 ** 32 - 1;

/** The settings that a user may change when forcing a new cluster. */
export interface ForcedClusterSettings {
  readonly spec: Partial<ClusterSpec>;
  /** The availability of the manager that continues. */
  readonly availability?: NodeAvailability;
}

/** The settings that cannot change after a cluster is created, with their CLI flags. */
const FIXED = [
  ['addressPools', '--default-addr-pool'],
  ['subnetBits', '--default-addr-pool-mask-length'],
  ['dataPathPort', '--data-path-port'],
  ['meshPool', '--mesh-addr-pool'],
] as const;

/**
 * Throws INVALID_ARGUMENT for invalid settings. Returns the names of the given settings that keep their stored value, as in
 * Docker. `cluster` is undefined if this manager has not read its state.
 */
export function checkForcedClusterSettings(
  cluster: Cluster | undefined,
  named: ForcedClusterSettings &
    Partial<Pick<Cluster, (typeof FIXED)[number][0]>> & { readonly root?: SuppliedRoot },
): string[] {
  mergedSpec(cluster?.spec ?? CLUSTER_DEFAULTS, named.spec);
  const fixed = [
    ...FIXED.map(([key, flag]) => [flag, named[key], cluster?.[key]] as const),
    ['ForceRotate', named.spec.forceRotate, cluster?.spec.forceRotate],
    ['SigningCACert', named.root?.certificate?.trim(), cluster?.rootCa.certificate.trim()],
  ] as const;
  return fixed
    .filter(([, given, stored]) => given !== undefined && String(given) !== String(stored))
    .map(([name]) => name);
}

/**
 * Raises the epoch of the cluster, so that ids and entries of the lost history are not mistaken for new ones, and turns
 * all other managers into workers. They can be promoted again. The state of all other nodes is unknown until they report.
 */
export function forceNewClusterChanges(
  view: Pick<StoreView, 'cluster' | 'nodes' | 'volumes'>,
  self: NodeId,
  nowMs: number,
): Change[] {
  const { cluster } = view;
  if (cluster === undefined) return [];
  const epoch = nextEpoch(cluster.epoch, nowMs);
  const others = [...view.nodes.all()].filter(({ id }) => id !== self);
  return [
    { kind: 'putCluster', cluster: { ...withoutStoredFields(cluster), epoch } },
    ...others.flatMap(demote),
    ...others.flatMap((node) => doubt(node, nowMs)),
    ...endOperations(view, Math.floor(nowMs)),
  ];
}

/** Like `forceNewClusterChanges`, with settings that have passed `checkForcedClusterSettings`. */
export function forceNewClusterWithSettings(
  view: Pick<StoreView, 'cluster' | 'nodes' | 'volumes'>,
  {
    self,
    nowMs,
    settings,
  }: { readonly self: NodeId; readonly nowMs: number; readonly settings: ForcedClusterSettings },
  random: Pick<Random, 'bytes'>,
): Change[] {
  const cluster = view.cluster && withSpec(view.cluster, settings.spec, random);
  const changes = forceNewClusterChanges({ nodes: view.nodes, volumes: view.volumes, cluster }, self, nowMs);
  const { availability } = settings;
  const node = view.nodes.get(self);
  if (node === undefined || availability === undefined) return changes;
  return [...changes, { kind: 'setNodeSpec', nodeId: self, spec: { ...node.spec, availability } }];
}

function withSpec(
  cluster: Cluster,
  { forceRotate: _kept, ...named }: Partial<ClusterSpec>,
  random: Pick<Random, 'bytes'>,
): Cluster {
  if (Object.keys(named).length === 0) return cluster;
  const { settingsVersion: _outdated, ...rest } = cluster;
  const next = { ...rest, spec: { ...cluster.spec, ...named } };
  return { ...next, ...unlockKeyFor(next, false, random) };
}

/** Returns the next epoch. It is derived from the time, so that two restores of the same backup get different epochs. */
export function nextEpoch(epoch: number, nowMs: number): number {
  return Math.min(EPOCH_MAX, Math.max(epoch + 1, Math.floor(nowMs / S_MS)));
}

/** Sets the node's state to `unknown`. State `down` would cause its tasks to be replaced, although it may soon reconnect. */
function doubt({ id, status }: Node, nowMs: number): Change[] {
  if (status.state === 'down') return [];
  const message = 'has not reported since the swarm was restored or recovered';
  const sinceMs = Math.floor(nowMs);
  return [{ kind: 'setNodeStatus', nodeId: id, status: { ...status, state: 'unknown', message, sinceMs } }];
}

/**
 * In the lost history an operation may have been cancelled, and tasks may have written since. Continuing it would then commit
 * an outdated copy, or delete data. If it was committed, its node reports the newer generation.
 */
function endOperations({ volumes }: Pick<StoreView, 'volumes'>, nowMs: number): Change[] {
  const operating = [...volumes.all()].filter(isOperating);
  return operating.map((volume) => put(withdrawn(volume, 'the swarm was restored or recovered', nowMs)));
}

function demote(node: Node): Change[] {
  if (node.spec.role !== 'manager' && node.manager === undefined) return [];
  const spec = { ...node.spec, role: 'worker' } as const;
  return [
    { kind: 'putNode', node: { ...withoutStoredFields(node), spec } },
    { kind: 'setManagerStatus', nodeId: node.id },
  ];
}
