import type { ServiceId } from '#proto/types/ids.ts';
import type { Node, Service } from '#proto/types/objects.ts';
import type { Relation } from '#proto/types/settings/value-types.ts';
import { type ByName, findByNames } from '#proto/types/stacks.ts';
import { labelOf } from './comparisons.ts';

/** A requirement for the node of a task: another service must run there, or must not. */
export interface Neighbour {
  readonly isApart: boolean;
  /** The name of the other service. */
  readonly service: string;
  /** The node label that defines "near", such as a zone; undefined means the same node. See Relation. */
  readonly label: string | undefined;
  /** Name of the other service, if that service declared the anti-affinity instead of the task's own service. */
  readonly askedBy?: string;
  accepts(node: Node): boolean;
}

export interface Services extends ByName<Service> {
  get(id: ServiceId): Service | undefined;
}

/** The fields of a Demand that name other services. */
interface ServiceRelations {
  readonly serviceId: ServiceId;
  readonly relations?: readonly Relation[] | undefined;
}

export interface NeighbourFacts {
  readonly services: Services;
  /** The nodes of all active tasks of a service. */
  nodesOf(id: ServiceId): readonly Node[];
  /** The demands with an anti-affinity. It applies to both services, whichever is placed first. */
  readonly antiAffinities: Iterable<ServiceRelations>;
}

/** Returns the requirements that follow from the present tasks of other services; undefined if there are none. */
export function neighboursOf(
  demand: ServiceRelations,
  facts: NeighbourFacts,
): readonly Neighbour[] | undefined {
  const own = demand.relations?.map((relation) => neighbourOf(relation, facts)) ?? [];
  const others = [...facts.antiAffinities].flatMap((other) => {
    if (other.serviceId === demand.serviceId) return [];
    const relation = other.relations?.find(
      ({ isApart, fullNames }) => isApart && findByNames(facts.services, fullNames)?.id === demand.serviceId,
    );
    const name = facts.services.get(other.serviceId)?.spec.name;
    if (relation === undefined || name === undefined) return [];
    return [{ ...neighbourAt(relation, name, facts.nodesOf(other.serviceId)), askedBy: name }];
  });
  return own.length + others.length === 0 ? undefined : [...own, ...others];
}

function neighbourOf(relation: Relation, facts: NeighbourFacts): Neighbour {
  const service = findByNames(facts.services, relation.fullNames);
  const nodes = service === undefined ? [] : facts.nodesOf(service.id);
  return neighbourAt(relation, service?.spec.name ?? relation.service, nodes);
}

function neighbourAt({ isApart, label }: Relation, service: string, nodes: readonly Node[]): Neighbour {
  const places = new Set(nodes.map((node) => placeOf(node, label)).filter((place) => place !== ''));
  return { isApart, service, label, accepts: (node) => places.has(placeOf(node, label)) !== isApart };
}

/** Returns the node's value of `label`, or its id if none is given. A node without the label gets '': near no node. */
function placeOf(node: Node, label: string | undefined): string {
  return label === undefined ? node.id : (labelOf(node, label) ?? '');
}
