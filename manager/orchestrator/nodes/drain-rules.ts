import type { Node, Task } from '#proto/types/objects.ts';
import { nodeSettingsOf } from '#proto/types/settings/read.ts';
import { TaskState } from '#proto/types/states.ts';
import { hasComposeLifecycle } from '../lifecycle.ts';
import type { ServiceState } from '../service-state.ts';
import { isAccepting, isUnplaced } from '../slots.ts';
import { isUp } from '../update-progress.ts';

/* Decides what a drain does with a running task whose successor finds no node. */

/** Returns `stay` or `stop`; undefined if the update order decides, as it does outside a drain. */
export function fateWithoutPlace(
  state: ServiceState,
  task: Task,
  successor: Task,
): 'stay' | 'stop' | undefined {
  const { view, service } = state;
  const node = task.nodeId && view.nodes.get(task.nodeId);
  if (node?.spec.availability !== 'drain' || state.misfitOf(task) !== 'drained') return undefined;
  // A successor that is not yet pending waits for an address, which may be that of the old task.
  if (!isUnplaced(successor) || successor.status.state !== TaskState.Pending) return undefined;
  // A task that has a followed volume and is not at its data must end before its successor gets a node.
  if (state.volumesOf(task.slot).length > 0) return undefined;
  const { keepsTasks } = nodeSettingsOf(node.spec);
  if (keepsTasks && fillsOtherNodes(state)) return 'stop';
  // Docker's drain keeps Swarm's rule for Docker's services.
  return keepsTasks || hasComposeLifecycle(view, service) ? 'stay' : undefined;
}

/**
 * Whether a service allows a number of replicas on each node, and that many are up on every other node that suits it. Like a
 * global service, it has asked for fewer replicas on fewer nodes.
 */
function fillsOtherNodes(state: ServiceState): boolean {
  const { endpoint, task } = state.service.spec;
  const hasHostPort = endpoint?.ports?.some((port) => port.publishMode === 'host' && port.publishedPort);
  const limit = hasHostPort ? 1 : task.placement?.maxReplicas;
  if (!limit) return false;
  const upOn = ({ id }: Node): number =>
    state.slots.filter((slot) => isUp({ ...slot, tasks: slot.tasks.filter(({ nodeId }) => nodeId === id) }))
      .length;
  const others = [...state.view.nodes.all()].filter((node) => isAccepting(node) && state.suits(node));
  return others.length > 0 && others.every((node) => upOn(node) >= limit);
}
