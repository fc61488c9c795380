import type { Edition } from '#proto/types/edition.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import { type Platform, type TaskSpec, withPinnedImage } from '#proto/types/specs.ts';
import type { SteadySlots } from '#proto/types/task-survey.ts';
import {
  type Constraint,
  meetsConstraints,
  meetsPlatforms,
  parseConstraints,
} from '#scheduler/constraints.ts';
import { sameValue } from '../store/same.ts';
import type { NodeTable } from '../store/view.ts';
import { isGone } from './slots.ts';

/** What the spec of a task demands of its node, apart from resources. */
export interface Placement {
  readonly constraints: readonly Constraint[];
  readonly platforms: readonly Platform[];
}

const placements = new WeakMap<TaskSpec, Placement>();

export function placementIn(task: TaskSpec): Placement {
  const known = placements.get(task);
  if (known !== undefined) return known;
  const platforms = withPinnedImage(task).placement?.platforms ?? [];
  const placement = { constraints: readConstraints(task), platforms };
  placements.set(task, placement);
  return placement;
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

interface Check {
  readonly edition: Edition<NodeId>;
  readonly placement: Placement;
  readonly unfit: readonly NodeId[];
}

/** The latest result for each service, so that only nodes that have changed since are checked again. */
const checks = new WeakMap<SteadySlots, Check>();

/** Returns the nodes of steady slots that are down, removed or drained, or do not satisfy the placement. */
export function unfitNodes(steady: SteadySlots, nodes: NodeTable, placement: Placement): readonly NodeId[] {
  if (steady.size === 0) return [];
  const last = checks.get(steady);
  if (last?.edition === nodes.edition && last.placement === placement) return last.unfit;
  const ids = nodesInDoubt(steady, nodes, placement) ?? steady.nodeIds();
  const unfit = ids.filter((id) => !isFit(nodes.get(id), placement));
  checks.set(steady, { edition: nodes.edition, placement, unfit });
  return unfit;
}

/** Returns the nodes that were unfit at the last check or have changed since; undefined if all must be checked. */
export function nodesInDoubt(
  steady: SteadySlots,
  nodes: NodeTable,
  placement: Placement,
): NodeId[] | undefined {
  const last = checks.get(steady);
  if (last === undefined || !sameValue(last.placement, placement)) return undefined;
  const changed = nodes.edition.differencesTo(last.edition)?.filter((id) => steady.slotsOn(id).length > 0);
  return changed && [...new Set([...last.unfit, ...changed])];
}

function isFit(node: Node | undefined, placement: Placement): boolean {
  return (
    node !== undefined && !isGone(node) && node.spec.availability !== 'drain' && satisfies(node, placement)
  );
}
