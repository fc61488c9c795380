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

type Trait = string | number | boolean;

/** A tree of demands with one level for each trait: to join the traits of each service to a text takes longer. */
interface Known {
  readonly next: Map<Trait, Known>;
  demand: KeyedDemand | string | undefined;
}

/**
 * Reads the demands of tasks. Services often have equal requirements, which are parsed once: there may be a million
 * services.
 */
export class Demands {
  readonly #facts: DemandFacts;
  readonly #needOf: (revision: Revision) => Need | undefined;
  readonly #known: Known = { next: new Map(), demand: undefined };
  /** Tasks of one revision usually follow each other. */
  #last: { readonly task: Task; readonly demand: KeyedDemand | string } | undefined;

  /** `needOf` returns what older releases cannot read in a revision. */
  constructor(facts: DemandFacts, needOf: (revision: Revision) => Need | undefined) {
    this.#facts = facts;
    this.#needOf = needOf;
  }

  /** The requirements of a task for its node, or the reason why they are invalid. */
  of(task: Task): KeyedDemand | string {
    const last = this.#last;
    if (last?.task.serviceId === task.serviceId && last.task.specVersion === task.specVersion)
      return last.demand;
    const revision = this.#facts.revision(task.serviceId, task.specVersion);
    const demand =
      revision === undefined
        ? 'no suitable node (the revision of the task is missing)'
        : this.#ofRevision(revision);
    this.#last = { task, demand };
    return demand;
  }

  #ofRevision(revision: Revision): KeyedDemand | string {
    const { maxReplicas = 0 } = revision.task.placement ?? {};
    const need = this.#needOf(revision);
    const networks = networkDemandOf(this.#facts, revision);
    const traits = traitsOf(revision, need, networks);
    const known = traits.reduce(branchOf, this.#known);
    known.demand ??= readDemand(revision, JSON.stringify(traits), { need, ...networks });
    const alike = known.demand;
    if (typeof alike === 'string') return alike;
    const { serviceId, specVersion } = revision;
    const relations = relationsOf(revision.serviceLabels);
    return { ...alike, serviceId, specVersion, maxReplicas, relations };
  }
}

type NetworkDemand = Pick<Demand, 'encrypted' | 'usesMesh'>;

/** Returns what the networks and published ports of a revision require of a node. */
export function networkDemandOf(facts: DemandFacts, { task, ports = [] }: Revision): NetworkDemand {
  const networks = networkIdsOf(task).flatMap((id) => facts.networks.get(id) ?? []);
  return {
    encrypted: networks.flatMap(({ encryption, spec }) =>
      encryption ? { name: spec.name, mode: encryption.mode } : [],
    ),
    usesMesh:
      networks.some(({ spec }) => (spec.driver ?? 'overlay') === 'overlay') ||
      ports.some(({ publishMode }) => publishMode === 'ingress'),
  };
}

function branchOf({ next }: Known, trait: Trait): Known {
  const found = next.get(trait);
  if (found !== undefined) return found;
  const added: Known = { next: new Map(), demand: undefined };
  next.set(trait, added);
  return added;
}

/**
 * Returns values that are the same for all services which can run on the same nodes. Most services only have reservations and
 * constraints; the rest is written as JSON, which takes longer.
 */
function traitsOf(
  revision: Revision,
  need: Need | undefined,
  { encrypted, usesMesh = false }: NetworkDemand,
): Trait[] {
  const { task, ports, serviceLabels } = revision;
  const { nanoCpus = 0, memoryBytes = 0, generic } = task.resources?.reservations ?? {};
  const { constraints = [], preferences } = task.placement ?? {};
  const lists = [generic, preferences, platformsOf(task), hostPortsOf(ports), encrypted];
  const flags = [
    fillsNodes(serviceLabels),
    prefersIdleNodes(serviceLabels),
    hasClusterVolume(task.container),
  ];
  const isUsual = need === undefined && !flags.includes(true) && lists.every((list) => !list?.length);
  return [isUsual || JSON.stringify([lists, flags, need]), usesMesh, nanoCpus, memoryBytes, ...constraints];
}

function readDemand(
  revision: Revision,
  key: string,
  more: NetworkDemand & Pick<Demand, 'need'>,
): KeyedDemand | string {
  try {
    return { ...demandOf(revision), ...more, key };
  } catch (error) {
    return `no suitable node (${messageOf(error)})`;
  }
}
