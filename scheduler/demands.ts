import { messageOf } from '#proto/base/errors.ts';
import { type ProjectFacts, projectOffManagers } from '#proto/types/access/confinement.ts';
import { revisionKey } from '#proto/types/assignments.ts';
import type { NetworkId, ServiceId } from '#proto/types/ids.ts';
import type { Network, Revision, Task } from '#proto/types/objects.ts';
import { networkIdsOf } from '#proto/types/specs.ts';
import type { Need } from '#proto/types/version.ts';
import { type Demand, demandOf } from './demand.ts';
import { expectedBytesOf, isPlacedByMemory, type MemoryEstimates } from './memory.ts';
import type { Services } from './neighbours.ts';

export interface DemandFacts extends ProjectFacts {
  readonly services: Services;
  readonly memoryEstimates?: MemoryEstimates;
  readonly networks: { get(id: NetworkId): Network | undefined };
  revision(serviceId: ServiceId, specVersion: number): Revision | undefined;
  /** Returns the features of a revision that older releases do not know, and the release that they need. */
  needOf(revision: Revision): Need | undefined;
}

/** Reads the demand of each revision once during a placement. */
export class Demands {
  readonly #facts: DemandFacts;
  readonly #byRevision = new Map<string, Demand | string>();

  constructor(facts: DemandFacts) {
    this.#facts = facts;
  }

  /** Returns the requirements of a task for its node, or the reason why they are invalid. */
  of({ serviceId, specVersion }: Pick<Task, 'serviceId' | 'specVersion'>): Demand | string {
    const key = revisionKey(serviceId, specVersion);
    return this.#byRevision.getOrInsertComputed(key, () =>
      this.#read(this.#facts.revision(serviceId, specVersion)),
    );
  }

  #read(revision: Revision | undefined): Demand | string {
    if (revision === undefined) return 'no suitable node (the revision of the task is missing)';
    try {
      return demandInCluster(this.#facts, revision);
    } catch (error) {
      return `no suitable node (${messageOf(error)})`;
    }
  }
}

/** Like `demandOf`, with the requirements that follow from the revision's networks, its project, its measured memory and older releases. */
export function demandInCluster(facts: DemandFacts, revision: Revision): Demand {
  const networks = networkIdsOf(revision.task).flatMap((id) => facts.networks.get(id) ?? []);
  const hasIngress = revision.ports?.some(({ publishMode }) => publishMode === 'ingress') === true;
  return {
    ...demandOf(revision),
    ...memoryDemandOf(facts, revision),
    offManagersIn: projectOffManagers(facts, facts.services.get(revision.serviceId)),
    encryptedNetwork: networks.find(({ encryption }) => encryption)?.spec.name,
    usesMesh: hasIngress || networks.some(({ spec }) => (spec.driver ?? 'overlay') === 'overlay'),
    need: facts.needOf(revision),
  };
}

function memoryDemandOf(
  { memoryEstimates, services }: DemandFacts,
  revision: Revision,
): Pick<Demand, 'estimateBytes' | 'wantedRoomBytes'> {
  const bytes = expectedBytesOf(revision, memoryEstimates);
  if (bytes === 0) return {};
  return {
    ...(!revision.task.resources?.reservations?.memoryBytes && { estimateBytes: bytes }),
    ...(isPlacedByMemory(revision, services.get(revision.serviceId)) && { wantedRoomBytes: bytes }),
  };
}
