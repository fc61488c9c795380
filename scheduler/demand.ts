import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Node, Revision } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { Relation } from '#proto/types/settings/value-types.ts';
import type {
  ContainerSpec,
  GenericResource,
  Platform,
  PortConfig,
  Resources,
  TaskSpec,
} from '#proto/types/specs.ts';
import type { Need } from '#proto/types/version.ts';
import { type Constraint, parseConstraints } from './constraints.ts';
import type { Neighbour } from './neighbours.ts';

/** The requirements of a task for its node, the same for all tasks of a revision. */
export interface Demand {
  readonly serviceId: ServiceId;
  readonly specVersion: number;
  readonly amounts: Amounts;
  readonly constraints: readonly Constraint[];
  /** The task's project, if it keeps the task off managers. */
  readonly offManagersIn?: string | undefined;
  readonly platforms: readonly Platform[];
  /** Host ports such as `tcp/80`. Two tasks on a node cannot publish the same one. */
  readonly hostPorts: readonly string[];
  /** Maximum number of tasks of the service on one node; 0 for no limit. */
  readonly maxReplicas: number;
  /**
   * Placement preferences: labels over whose values tasks are spread, such as `node.labels.zone`. The first has
   * priority.
   */
  readonly preferences: readonly string[];
  /** Tasks fill one node after the other, instead of being spread. */
  readonly binpack: boolean;
  /** Among equally good nodes, the one whose tasks use the least processor time comes first. */
  readonly idleFirst?: boolean;
  /** The memory that the task is expected to need without a reservation. It counts against the room of its node. */
  readonly estimateBytes?: number;
  /** Nodes with less free memory come last. Absent if the task is not placed by memory. */
  readonly wantedRoomBytes?: number | undefined;
  /** Leaves out the nodes that lack `wantedRoomBytes`. Set for the first attempts to place a task. */
  readonly needsRoom?: boolean;
  /** Affinity and anti-affinity: the services that the task must run near or apart from. */
  readonly relations?: readonly Relation[] | undefined;
  /** Node requirements in this placement, from `relations` and from other services' anti-affinity to this service. */
  readonly neighbours?: readonly Neighbour[] | undefined;
  /** Leaves out nodes with a condition such as DiskNearlyFull. Set for the first attempt to place a task. */
  readonly avoidsConditions?: boolean;
  /** Leaves out these nodes, which have recently rejected a task of the revision. Not set for the last attempt. */
  readonly avoidedNodes?: ReadonlyMap<NodeId, unknown> | undefined;
  /** The node may be drained or paused. Set for a task that has its data there. */
  readonly ignoresAvailability?: boolean | undefined;
  /** The plugins that the task's mounts name as drivers. */
  readonly volumePlugins: readonly string[];
  /** The task mounts a cluster volume. */
  readonly clusterVolumes: boolean;
  /** The name of an encrypted network of the task, whose node must therefore be in the WireGuard tunnel. */
  readonly encryptedNetwork?: string | undefined;
  /** The task is on an overlay network or publishes ports through the routing mesh, so its node needs a mesh index. */
  readonly usesMesh?: boolean;
  /** Features of the revision that older releases do not know. A node of such a release would run the task without them. */
  readonly need?: Need | undefined;
}

/** Amounts of resources by name: CPUs in units of 1e-9, memory in bytes, and generic resources by their kind. */
export type Amounts = ReadonlyMap<string, number>;

const NANO_CPUS = 'nano-cpus';
export const MEMORY_BYTES = 'memory-bytes';
const GENERIC = 'generic/';

/** Returns what a revision requires of a node. Throws INVALID_ARGUMENT for invalid constraints. */
export function demandOf(revision: Revision): Demand {
  const { placement, container } = revision.task;
  const { strategy, placementLoad, placeWith, placeApartFrom } = settingsOf({
    labels: revision.serviceLabels,
  });
  return {
    serviceId: revision.serviceId,
    specVersion: revision.specVersion,
    amounts: amountsOf(revision.task.resources?.reservations),
    constraints: parseConstraints(placement?.constraints ?? []),
    platforms: platformsOf(revision.task),
    hostPorts: hostPortsOf(revision.ports),
    maxReplicas: placement?.maxReplicas ?? 0,
    preferences: placement?.preferences ?? [],
    binpack: strategy === 'binpack',
    idleFirst: placementLoad === 'measured',
    relations: placeWith?.concat(placeApartFrom ?? []) ?? placeApartFrom,
    volumePlugins: volumePluginsOf(container),
    clusterVolumes: hasClusterVolume(container),
  };
}

/** The platforms that the spec names, or those of its image. */
function platformsOf({ placement, pinned }: TaskSpec): readonly Platform[] {
  const own = placement?.platforms ?? [];
  return own.length > 0 ? own : (pinned?.platforms ?? []);
}

/** Whether the task must run apart from the tasks of another service. */
export function hasAntiAffinity({ relations }: Demand): boolean {
  return relations?.some(({ isApart }) => isApart) === true;
}

function volumePluginsOf({ mounts = [] }: ContainerSpec): string[] {
  const drivers = new Set(mounts.map(({ volume }) => volume?.driver?.name || 'local'));
  return [...drivers].filter((driver) => driver !== 'local');
}

/** Whether a node has reported a volume plugin. */
export function hasVolumePlugin({ description }: Node, plugin: string): boolean {
  return description?.engine.plugins?.some(({ type, name }) => type === 'Volume' && name === plugin) ?? false;
}

function hasClusterVolume({ mounts = [] }: ContainerSpec): boolean {
  return mounts.some(({ type }) => type === 'cluster');
}

/** Converts resources to amounts. Each named generic resource counts as one of its kind. */
export function amountsOf(resources: Resources | undefined): Map<string, number> {
  const amounts = new Map<string, number>();
  const add = (name: string, amount: number | undefined): void => {
    if (amount) amounts.set(name, (amounts.get(name) ?? 0) + amount);
  };
  add(NANO_CPUS, resources?.nanoCpus);
  add(MEMORY_BYTES, resources?.memoryBytes);
  for (const generic of resources?.generic ?? []) add(GENERIC + generic.kind, countOf(generic));
  return amounts;
}

const MEMORY_UNITS = [
  ['GiB', 1024 ** 3],
  ['MiB', 1024 ** 2],
  ['KiB', 1024],
] as const;

/** An amount for error messages: `2 CPUs`, `512MiB of memory`, `3 gpu`. */
export function textOfAmount(name: string, amount: number): string {
  if (name === NANO_CPUS) return amount === 1e9 ? '1 CPU' : `${amount / 1e9} CPUs`;
  if (name !== MEMORY_BYTES) return `${amount} ${name.slice(GENERIC.length)}`;
  const [unit, size] = MEMORY_UNITS.find(([, bytes]) => amount >= bytes) ?? ['B', 1];
  return `${Number((amount / size).toFixed(2))}${unit} of memory`;
}

/** The option of `docker service create` and `update` that reserves a resource. */
export function reservationFlagOf(name: string): string {
  if (name === NANO_CPUS) return '--reserve-cpu';
  return name === MEMORY_BYTES ? '--reserve-memory' : `--generic-resource ${name.slice(GENERIC.length)}`;
}

/**
 * Formats an amount as a value for the option from `reservationFlagOf`, rounded down to two decimals: `1.5`, `3GiB`, `2`.
 * Undefined if the result is not positive.
 */
export function reservationFlagValueOf(name: string, amount: number): string | undefined {
  const [unit, size] =
    name === MEMORY_BYTES
      ? (MEMORY_UNITS.find(([, bytes]) => amount >= bytes) ?? ['B', 1])
      : ['', name === NANO_CPUS ? 1e9 : 1];
  const floored = Math.floor((amount / size) * 100) / 100;
  return floored > 0 ? `${floored}${unit}` : undefined;
}

function countOf(generic: GenericResource): number {
  return 'named' in generic ? 1 : generic.count;
}

/** The host ports that a task publishes on its node, such as `tcp/80`. */
export function hostPortsOf(ports: readonly PortConfig[] | undefined): string[] {
  if (!ports?.length) return [];
  return ports
    .filter((port) => port.publishMode === 'host' && port.publishedPort)
    .map((port) => `${port.protocol}/${port.publishedPort}`);
}
