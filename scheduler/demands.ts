import { messageOf } from '#proto/base/errors.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import type { Network, Revision, Task } from '#proto/types/objects.ts';
import { networkIdsOf } from '#proto/types/specs.ts';
import type { Need } from '#proto/types/version.ts';
import { type Demand, demandOf, hasClusterVolume, hostPortsOf, platformsOf } from './demand.ts';
import { fillsNodes, prefersIdleNodes, relationsOf } from './placement-labels.ts';

export interface DemandFacts {
  readonly networks: { get(id: NetworkId): Network | undefined };
  revision(serviceId: Revision['serviceId'], specVersion: number): Revision | undefined;
}

/** A demand, and a text that is the same for all services which can run on the same nodes. */
export interface KeyedDemand extends Demand {
  readonly key: string;
}

type Trait = string | number | boolean | undefined;

/** A tree of demands with one level for each trait: to join the traits of each service to a text takes longer. */
class Known {
  demand: KeyedDemand | string | undefined;
  readonly #next = new Map<Trait, Known>();

  with(trait: Trait): Known {
    const found = this.#next.get(trait);
    if (found !== undefined) return found;
    const added = new Known();
    this.#next.set(trait, added);
    return added;
  }
}

/** Different requirements that are kept parsed. */
const KNOWN_MAX = 1_000;

/** Parses equal requirements of services once, also for later placements: there may be a million services. */
export class KnownDemands {
  #root = new Known();
  #parsed = 0;

  /** Returns the demand of some revision with the same requirements, or the reason why they are invalid. */
  like(revision: Revision, more: MoreDemand): KeyedDemand | string {
    const known = withPlacement(withNeeds(this.#root, revision, more), revision);
    if (known.demand !== undefined) return known.demand;
    known.demand = readDemand(revision, String(++this.#parsed), more);
    if (this.#parsed % KNOWN_MAX === 0) this.#root = new Known();
    return known.demand;
  }
}

/** Reads the demands of tasks during one placement. */
export class Demands {
  readonly #facts: DemandFacts;
  readonly #known: KnownDemands;
  readonly #needOf: (revision: Revision) => Need | undefined;
  /** Tasks of one revision usually follow each other. */
  #lastTask: Task | undefined;
  #lastDemand: KeyedDemand | string = '';

  /** `needOf` returns what older releases cannot read in a revision. */
  constructor(facts: DemandFacts, known: KnownDemands, needOf: (revision: Revision) => Need | undefined) {
    this.#facts = facts;
    this.#known = known;
    this.#needOf = needOf;
  }

  /** The requirements of a task for its node, or the reason why they are invalid. */
  of(task: Task): KeyedDemand | string {
    const last = this.#lastTask;
    if (last?.serviceId === task.serviceId && last.specVersion === task.specVersion) return this.#lastDemand;
    const revision = this.#facts.revision(task.serviceId, task.specVersion);
    this.#lastTask = task;
    this.#lastDemand =
      revision === undefined
        ? 'no suitable node (the revision of the task is missing)'
        : this.#ofRevision(revision);
    return this.#lastDemand;
  }

  #ofRevision(revision: Revision): KeyedDemand | string {
    const { encrypted, usesMesh } = networkDemandOf(this.#facts, revision);
    const alike = this.#known.like(revision, { encrypted, usesMesh, need: this.#needOf(revision) });
    if (typeof alike === 'string') return alike;
    const { serviceId, specVersion, task, serviceLabels } = revision;
    const maxReplicas = task.placement?.maxReplicas ?? 0;
    return { ...alike, serviceId, specVersion, maxReplicas, relations: relationsOf(serviceLabels) };
  }
}

type NetworkDemand = Required<Pick<Demand, 'encrypted' | 'usesMesh'>>;
/** The requirements that do not follow from a revision alone. */
type MoreDemand = NetworkDemand & Pick<Demand, 'need'>;

/** Returns what the networks and published ports of a revision require of a node. */
export function networkDemandOf(facts: DemandFacts, { task, ports }: Revision): NetworkDemand {
  const hasIngress = ports?.some(({ publishMode }) => publishMode === 'ingress') === true;
  if (!task.networks?.length) return { encrypted: undefined, usesMesh: hasIngress };
  const networks = networkIdsOf(task).flatMap((id) => facts.networks.get(id) ?? []);
  return {
    encrypted: networks.flatMap(({ encryption, spec }) =>
      encryption ? { name: spec.name, mode: encryption.mode } : [],
    ),
    usesMesh: hasIngress || networks.some(({ spec }) => (spec.driver ?? 'overlay') === 'overlay'),
  };
}

/** Descends by what a task needs of its node. Rare requirements are written as JSON, which takes longer. */
function withNeeds(
  known: Known,
  { task, ports }: Revision,
  { need, encrypted, usesMesh }: MoreDemand,
): Known {
  const { nanoCpus, memoryBytes, generic } = task.resources?.reservations ?? {};
  const hostPorts = hostPortsOf(ports);
  const hasVolume = hasClusterVolume(task.container);
  const isRare =
    need !== undefined || hasVolume || generic?.length || encrypted?.length || hostPorts.length > 0;
  const rare = isRare ? JSON.stringify([need, hasVolume, generic, encrypted, hostPorts, usesMesh]) : usesMesh;
  return known.with(rare).with(nanoCpus).with(memoryBytes);
}

/** Descends by the ways to choose nodes. Traits that are no texts separate the lists. */
function withPlacement(known: Known, { task, serviceLabels }: Revision): Known {
  const { constraints = NONE, preferences = NONE } = task.placement ?? {};
  let at = known;
  for (const constraint of constraints) at = at.with(constraint);
  at = at.with(Number(fillsNodes(serviceLabels)) + 2 * Number(prefersIdleNodes(serviceLabels)));
  for (const preference of preferences) at = at.with(preference);
  for (const { os, architecture } of platformsOf(task)) at = at.with(true).with(os).with(architecture);
  return at;
}

const NONE: readonly string[] = [];

function readDemand(revision: Revision, key: string, more: MoreDemand): KeyedDemand | string {
  try {
    return { ...demandOf(revision), ...more, key };
  } catch (error) {
    return `no suitable node (${messageOf(error)})`;
  }
}
