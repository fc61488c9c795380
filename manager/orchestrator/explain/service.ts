import type { RefusalView, ServiceExplanation, TaskExplanation } from '#proto/api/services.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Node, Service, Task } from '#proto/types/objects.ts';
import { taskStateName } from '#proto/types/states.ts';
import { nodesTriedLast } from '#scheduler/failures.ts';
import { filterNodes, type NodeFilterResult } from '#scheduler/filter-nodes.ts';
import type { Refusal } from '#scheduler/filters.ts';
import type { NodeLoad } from '#scheduler/node-load.ts';
import type { CountedNodes } from '#scheduler/node-loads.ts';
import type { StoreView } from '../../store/view.ts';
import { scalingView } from '../autoscale/view.ts';
import { openCanaryOf, ServiceState } from '../service-state.ts';
import type { Slot } from '../slots.ts';
import { isFinishing } from '../steps.ts';
import { explainSlot, isFinal, shownTask } from './task-reason.ts';
import { explainVolumes } from './volumes.ts';

export function explainService(
  view: StoreView,
  usage: CountedNodes,
  service: Service,
  nowMs: number,
): ServiceExplanation {
  const state = new ServiceState(view, service);
  const found = examineService(state, usage);
  const volumes = explainVolumes(view, service, { usage, nowMs });
  const explainTask = (slot: Slot): TaskExplanation => {
    const task = shownTask(slot);
    const node = task.nodeId === undefined ? undefined : view.nodes.get(task.nodeId);
    return {
      ID: task.id,
      Name: `${service.spec.name}.${task.slot === 0 ? nameOf(node, task) : task.slot}`,
      State: taskStateName(task.status.state),
      ...(task.nodeId && { Node: nameOf(node, task) }),
      Reason: typeof found === 'string' ? found : explainSlot(state, slot, found),
      ...(isFinal(state, slot) && { Final: true }),
      ...(isFinishing(state, task) && FINISHING),
    };
  };
  return {
    ID: service.id,
    Name: service.spec.name,
    Tasks: state.slots.map(explainTask),
    FittingNodes: typeof found === 'string' ? [] : namesOf(found.fitting),
    Refusals: typeof found === 'string' ? [invalidSpec(found)] : found.refusals.map(refusalView),
    ...(volumes.length > 0 && { Volumes: volumes }),
    ...(typeof found !== 'string' && memoryView(found)),
    ...(service.rebalancing && rebalancingView(state, typeof found === 'string' ? [] : found.fitting, nowMs)),
    ...(openCanaryOf(service) && { Canaries: canariesOf(state) }),
    ...scalingView(service),
  };
}

function rebalancingView(
  { view, service }: ServiceState,
  fitting: readonly NodeLoad[],
  nowMs: number,
): Pick<ServiceExplanation, 'Rebalancing' | 'AvoidedNodes'> {
  const triedLast = nodesTriedLast(view, { serviceId: service.id, specVersion: service.specVersion }, nowMs);
  const avoided = fitting.filter(({ node }) => triedLast.includes(node.id));
  return { Rebalancing: true, ...(avoided.length > 0 && { AvoidedNodes: namesOf(avoided) }) };
}

function memoryView({ demand, fitting }: NodeFilterResult): Pick<ServiceExplanation, 'Memory'> {
  if (demand.wantedRoomBytes === undefined) return {};
  const Nodes = fitting
    .filter(({ roomBytes }) => Number.isFinite(roomBytes))
    .map(({ node: { id, description }, roomBytes }) => ({
      Name: description?.hostname || id,
      FreeBytes: roomBytes,
      TotalBytes: description?.resources.memoryBytes ?? 0,
    }))
    .sort((a, b) => b.FreeBytes - a.FreeBytes);
  return {
    Memory: { TaskBytes: demand.wantedRoomBytes, ...(!demand.estimateBytes && { IsReserved: true }), Nodes },
  };
}

const FINISHING = { Reason: 'it is a step, and finishes on its drained node', Finishing: true } as const;

function canariesOf(state: ServiceState): string[] {
  return state.slots
    .map((slot) => shownTask(slot))
    .filter((task) => !state.isOutdated(task))
    .map(({ id }) => id);
}

/** Returns the error text if the constraints of the service are invalid. */
export function examineService(
  { view, service, isGlobal }: Pick<ServiceState, 'view' | 'service' | 'isGlobal'>,
  usage: CountedNodes,
): NodeFilterResult | string {
  const revision = view.revision(service.id, service.specVersion);
  if (revision === undefined) return 'the spec of the service is missing';
  try {
    return filterNodes(view, usage, revision, isGlobal);
  } catch (error) {
    return messageOf(error);
  }
}

/** No node can run a task of a spec that cannot be read. */
function invalidSpec(reason: string): RefusalView {
  return { Nodes: [], Reason: reason, Remedy: 'correct it with docker service update', Sufficient: true };
}

function refusalView({ loads, summary, details, remedy, isOnlyReason }: Refusal): RefusalView {
  const reason = details === undefined || details === '' ? summary : `${summary}: ${details}`;
  return { Nodes: namesOf(loads), Reason: reason, Remedy: remedy, Sufficient: isOnlyReason };
}

function namesOf(loads: readonly NodeLoad[]): string[] {
  return loads.map(({ node }) => node.description?.hostname || node.id).sort();
}

function nameOf(node: Node | undefined, task: Task): string {
  return node?.description?.hostname || task.nodeId || '';
}
