import type { Node, Task } from '#proto/types/objects.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import type { StoreView } from '../../store/view.ts';
import { peerDownText, peerStatesOf } from '../dependencies/peers.ts';
import { isInFirstStart } from '../lifecycle.ts';
import { ServiceState, updateConfigOf } from '../service-state.ts';
import { activeOf, isUnplaced, nodeNameOf, type Slot } from '../slots.ts';
import { isFinishing } from '../steps.ts';
import { downText, downUntilMs, inMoveUntilMs, taskToKeep } from '../update-progress.ts';

/* What the phases of a reboot wait for. Each function returns the reason, or undefined. */

/** Whether the quorum and the services can do without the node now. */
export function whyNotSpared(view: StoreView, node: Node, nowMs: number): string | undefined {
  if (node.status.state !== 'ready') return `the node is ${node.status.state}`;
  const ofQuorum = whyQuorumNeeds(view, node);
  if (ofQuorum !== undefined || node.reboot?.isForced) return ofQuorum;
  const busy = view.volumes
    .byNode(node.id)
    .find(({ operation }) => operation !== undefined && operation.kind !== 'standby');
  if (busy !== undefined) return `a ${busy.operation?.kind} of volume ${busy.id} is running`;
  return firstOf(servicesOn(view, node), (state) => {
    if (state.tasks.some(({ nodeId, task }) => nodeId === node.id && isInFirstStart(view, task)))
      return `service ${state.service.spec.name} is in its first start, and may still be initialising its data`;
    const [own, others] = partition(state, node);
    if (own.length === 0) return undefined;
    const peer = peerStatesOf(view, state.service).find((each) =>
      partition(each, node)[1].some((slot) => downUntilMs(each, slot) > nowMs),
    );
    if (peer !== undefined) return peerDownText(peer.service);
    const down = others.filter((slot) => downUntilMs(state, slot) > nowMs);
    const { parallelism } = updateConfigOf(state.service);
    return parallelism > 0 && down.length >= parallelism ? downText(state, down) : undefined;
  });
}

/** One or two managers never keep their quorum during a reboot, so they only all have to be there. */
function whyQuorumNeeds({ nodes }: StoreView, { id, manager }: Node): string | undefined {
  if (manager === undefined) return undefined;
  const managers = [...nodes.managers.all()].filter((each) => each.manager !== undefined);
  const absent = managers.filter((each) => each.id !== id && each.manager?.reachability !== 'reachable');
  if (absent.length === 0 || managers.length - 1 - absent.length > managers.length / 2) return undefined;
  return `the quorum needs this manager while ${absent.map((each) => nodeNameOf(nodes, each.id)).join(', ')} is unreachable`;
}

/** Whether the tasks without data have ended, and their successors run. A task for which no other node is found stays. */
export function whyNotLeft(view: StoreView, node: Node, nowMs: number): string | undefined {
  return firstOf(servicesOn(view, node), (state) => {
    if (state.tasks.some((each) => each.nodeId === node.id && isFinishing(state, each.task)))
      return `a task of ${state.service.spec.name} is left to finish`;
    const isLeaving = (slot: Slot): boolean => {
      const successor = taskToKeep(state, slot);
      const mustGo = (task: Task): boolean =>
        isAskedToStop(task) || (state.misfitOf(task) === 'drained' && !(successor && isUnplaced(successor)));
      const own = slot.tasks.filter((task) => task.nodeId === node.id);
      if (own.some((task) => !isTerminal(task.status.state) && mustGo(task))) return true;
      return own.length > 0 && successor?.nodeId !== node.id && inMoveUntilMs({ state }, slot) > nowMs;
    };
    return state.slots.some(isLeaving)
      ? `tasks of service ${state.service.spec.name} are moving to other nodes`
      : undefined;
  });
}

/** Whether the node has its place in the quorum and the tunnel again, and runs the tasks that have waited for it. */
export function whyNotBack(view: StoreView, node: Node, nowMs: number): string | undefined {
  if (node.status.state !== 'ready') return `the node is ${node.status.state}`;
  if (node.manager && node.manager.reachability !== 'reachable')
    return 'the manager is not back in the quorum';
  if (view.cluster?.wireguard && node.description?.wireguard?.unreached.length !== 0)
    return 'its tunnel does not reach all nodes';
  return firstOf(servicesOn(view, node), (state) => {
    const isStarting = (slot: Slot): boolean =>
      slot.tasks.some(({ nodeId, status }) => nodeId === node.id && status.startedAtMs !== undefined) &&
      downUntilMs(state, slot) > nowMs;
    return !node.reboot?.isForced && state.slots.some(isStarting)
      ? `tasks of service ${state.service.spec.name} do not run yet`
      : undefined;
  });
}

/** Returns the services that have or had tasks on the node. */
export function servicesOn(view: StoreView, { id }: Node): ServiceState[] {
  const ids = new Set(view.tasks.byNode(id).map(({ serviceId }) => serviceId));
  return [...ids]
    .flatMap((each) => view.services.get(each) ?? [])
    .map((service) => new ServiceState(view, service));
}

/** Returns the slots that run on the node, and the others. */
export function partition({ slots }: ServiceState, node: Node): [Slot[], Slot[]] {
  const runsHere = (slot: Slot): boolean =>
    activeOf(slot).some(({ nodeId, status }) => nodeId === node.id && status.state === TaskState.Running);
  return [slots.filter(runsHere), slots.filter((slot) => !runsHere(slot))];
}

function firstOf<T>(items: readonly T[], reasonOf: (item: T) => string | undefined): string | undefined {
  return items
    .values()
    .map(reasonOf)
    .find((reason) => reason !== undefined);
}
