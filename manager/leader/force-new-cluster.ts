import type { Random } from '#proto/base/random.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Cluster, Node, Service } from '#proto/types/objects.ts';
import { SWARM_REACH_SETTINGS } from '#proto/types/settings/reach-table.ts';
import type { ClusterSpec } from '#proto/types/specs.ts';
import type { NodeAvailability } from '#proto/types/states.ts';
import { isTrial } from '#proto/types/trial.ts';
import type { Ancestor, Line } from '#proto/types/volumes/backup-state.ts';
import { ancestorsAfter, partedAt } from '#proto/types/volumes/lines.ts';
import { unlockKeyFor } from '../ca/unlock-key.ts';
import { mergedSpec } from '../control/cluster.ts';
import { CLUSTER_DEFAULTS } from '../control/cluster-defaults.ts';
import type { SuppliedRoot } from '../control/root.ts';
import { suspendingChanges, suspendingDns } from '../control/suspensions.ts';
import type { Change } from '../store/changes.ts';
import { withoutStoredFields } from '../store/unstored.ts';
import type { StoreView } from '../store/view.ts';

/*
 * The first write of a manager that continues the cluster alone: after the quorum was lost (--force-new-cluster), or
 * from a backup.
 */

const S_MS = 1_000;
const EPOCH_MAX = 2 ** 32 - 1;
const LINE_ID_BYTES = 4;

type ContinuedView = Pick<
  StoreView,
  'cluster' | 'nodes' | 'volumes' | 'stacks' | 'services' | 'addressLists'
>;

/** The backup with which a cluster continues. */
export interface Source extends Pick<Ancestor, 'stateAtMs'>, Pick<Line, 'isChosen'> {
  /** The newest backup of the same line. It belongs to the history even if this machine's clock is behind. */
  readonly lastBackupAtMs?: number;
  readonly isTrial?: boolean;
}

interface Continuation {
  readonly self: NodeId;
  readonly nowMs: number;
  /** Absent if a manager continues with its own state. */
  readonly source?: Source;
}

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
  view: ContinuedView,
  how: Continuation,
  random: Pick<Random, 'bytes'>,
): Change[] {
  const { cluster } = view;
  if (cluster === undefined) return [];
  const nowMs = Math.floor(how.nowMs);
  const others = [...view.nodes.all()].filter(({ id }) => id !== how.self);
  const id = Buffer.from(random.bytes(LINE_ID_BYTES)).toString('hex');
  const source = how.source ?? {
    stateAtMs: nowMs,
    isChosen: true,
    isTrial: isTrial(cluster),
  };
  const parent = how.source?.isTrial ? closed(cluster) : cluster;
  return [
    { kind: 'putCluster', cluster: withoutStoredFields(continued(parent, id, source, nowMs)) },
    ...(how.source?.isTrial
      ? [...others.map(forget), ...[...view.services.all()].flatMap((service) => endRun(service, nowMs))]
      : [...others.flatMap(demote), ...others.flatMap((node) => doubt(node, nowMs))]),
    ...suspendingChanges(view, nowMs),
    ...(how.source ? suspendingDns(view) : []),
  ];
}

function continued({ isTrial: _, ...parent }: Cluster, id: string, source: Source, nowMs: number): Cluster {
  const { stateAtMs, lastBackupAtMs = stateAtMs, isChosen } = source;
  const ancestors = ancestorsAfter(parent, stateAtMs);
  const line = { id, sinceMs: nowMs, ancestors, ...(isChosen && { isChosen }) };
  const epoch = nextEpoch(parent.epoch, nowMs);
  if (source.isTrial) return { ...parent, epoch, line, isTrial: true };
  return { ...parent, epoch, line: partedAt(line, Math.max(nowMs, lastBackupAtMs)) };
}

/** The original may itself have begun as a trial with a way out. */
function closed(cluster: Cluster): Cluster {
  const { [SWARM_REACH_SETTINGS.isTrialOpen.label]: isOpen, ...labels } = cluster.spec.labels ?? {};
  return isOpen === undefined ? cluster : { ...cluster, spec: { ...cluster.spec, labels } };
}

/** The original's nodes would accept a trial's certificates. Without their rows, it neither calls nor admits them. */
function forget({ id }: Node): Change {
  return { kind: 'delete', table: 'node', id };
}

/** A trial would repeat the scheduled run that was in progress during the backup. */
function endRun({ id, schedule }: Service, endedAtMs: number): Change[] {
  const run = schedule?.runs.at(-1);
  if (schedule === undefined || run === undefined || run.endedAtMs !== undefined) return [];
  const runs = schedule.runs.with(-1, { ...run, endedAtMs, result: 'replaced' });
  return [{ kind: 'setJobSchedule', serviceId: id, schedule: { ...schedule, runs } }];
}

/** Like `forceNewClusterChanges`, with settings that have passed `checkForcedClusterSettings`. */
export function forceNewClusterWithSettings(
  view: ContinuedView,
  {
    self,
    nowMs,
    settings,
  }: { readonly self: NodeId; readonly nowMs: number; readonly settings: ForcedClusterSettings },
  random: Pick<Random, 'bytes'>,
): Change[] {
  const cluster = view.cluster && withSpec(view.cluster, settings.spec, random);
  const { nodes, volumes, stacks, services, addressLists } = view;
  const changes = forceNewClusterChanges(
    { nodes, volumes, stacks, services, addressLists, cluster },
    { self, nowMs },
    random,
  );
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

function demote(node: Node): Change[] {
  if (node.spec.role !== 'manager' && node.manager === undefined) return [];
  const spec = { ...node.spec, role: 'worker' } as const;
  return [
    { kind: 'putNode', node: { ...withoutStoredFields(node), spec } },
    { kind: 'setManagerStatus', nodeId: node.id },
  ];
}
