import { countsAsManager, type ProjectFacts, projectOffManagers } from '#proto/types/access/confinement.ts';
import type { Node, Service } from '#proto/types/objects.ts';
import { type TaskSpec, withPinnedImage } from '#proto/types/specs.ts';
import {
  type Constraint,
  meetsConstraints,
  meetsPlatforms,
  parseConstraints,
} from '#scheduler/constraints.ts';

/** Whether a node has the platform and meets the constraints of a spec. Resources are not checked. */
export type PlacementCheck = (node: Node) => boolean;

/** Returns the check for one of a service's specs. It also refuses managers, if the service must stay off them. */
export function serviceCheckOf(
  facts: ProjectFacts,
  service: Service,
  task = service.spec.task,
): PlacementCheck {
  const check = placementCheckOf(task);
  if (projectOffManagers(facts, service) === undefined) return check;
  return (node) => !countsAsManager(node) && check(node);
}

/** Returns the check for a spec. It remembers its results, because controllers ask several times for each task. */
export function placementCheckOf(task: TaskSpec): PlacementCheck {
  const constraints = readConstraints(task);
  const platforms = withPinnedImage(task).placement?.platforms ?? [];
  const results = new Map<Node, boolean>();
  return (node) => {
    return results.getOrInsertComputed(
      node,
      () => meetsConstraints(node, constraints) && meetsPlatforms(node, platforms),
    );
  };
}

/** Treats invalid constraints as none, so that they stop no running task. The scheduler reports them for pending tasks. */
function readConstraints(task: TaskSpec): readonly Constraint[] {
  try {
    return parseConstraints(task.placement?.constraints ?? []);
  } catch {
    return [];
  }
}
