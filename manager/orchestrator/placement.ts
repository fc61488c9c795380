import type { Node } from '#proto/types/objects.ts';
import { type Platform, type TaskSpec, withPinnedImage } from '#proto/types/specs.ts';
import {
  type Constraint,
  meetsConstraints,
  meetsPlatforms,
  parseConstraints,
} from '#scheduler/constraints.ts';

/** What the spec of a task demands of its node, apart from resources. */
export interface Placement {
  readonly constraints: readonly Constraint[];
  readonly platforms: readonly Platform[];
}

export function placementOf(task: TaskSpec): Placement {
  return { constraints: readConstraints(task), platforms: withPinnedImage(task).placement?.platforms ?? [] };
}

/** Invalid constraints must not stop running tasks. The scheduler reports them for pending tasks. */
function readConstraints(task: TaskSpec): readonly Constraint[] {
  try {
    return parseConstraints(task.placement?.constraints ?? []);
  } catch {
    return [];
  }
}

export function satisfies(node: Node, { constraints, platforms }: Placement): boolean {
  return meetsConstraints(node, constraints) && meetsPlatforms(node, platforms);
}
