import type { GenericResource } from '#proto/types/specs.ts';

/**
 * Returns the generic resources that a task gets: for a named kind, resources of the node that no other task holds; for a
 * discrete kind, the reserved amount. Returns undefined if too few are free.
 */
export function chooseResources(
  reserved: readonly GenericResource[],
  ofNode: readonly GenericResource[],
  taken: readonly GenericResource[],
): GenericResource[] | undefined {
  const chosen: GenericResource[] = [];
  for (const [kind, count] of amountsOf(reserved)) {
    const own = ofNode.filter((resource) => resource.kind === kind);
    if (own.some((resource) => 'count' in resource)) {
      chosen.push({ kind, count });
      continue;
    }
    const free = own.filter((resource) => !taken.some((other) => isSame(other, resource)));
    if (free.length < count) return undefined;
    chosen.push(...free.slice(0, count));
  }
  return chosen;
}

/** As in the scheduler, each named resource counts as one of its kind. */
function amountsOf(reserved: readonly GenericResource[]): Map<string, number> {
  const amounts = new Map<string, number>();
  for (const resource of reserved) {
    const amount = 'named' in resource ? 1 : resource.count;
    if (amount > 0) amounts.set(resource.kind, (amounts.get(resource.kind) ?? 0) + amount);
  }
  return amounts;
}

function isSame(a: GenericResource, b: GenericResource): boolean {
  return a.kind === b.kind && 'named' in a && 'named' in b && a.named === b.named;
}

/** Returns the variables by which a container learns its resources, such as `DOCKER_RESOURCE_GPU=UUID1,UUID2`. */
export function resourceVariables(resources: readonly GenericResource[]): string[] {
  const byKind = Map.groupBy(resources, ({ kind }) => kind);
  return [...byKind].map(([kind, all]) => {
    const values = all.map((resource) => ('named' in resource ? resource.named : resource.count));
    return `DOCKER_RESOURCE_${kind.toUpperCase()}=${values.join(',')}`;
  });
}
