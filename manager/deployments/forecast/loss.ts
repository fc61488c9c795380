import type { FailureCostView } from '#proto/api/plans.ts';
import { humanSize } from '#proto/base/bytes.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { isIngressNode } from '#proto/types/ingress/nodes.ts';
import type { Service } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { NodeLoad } from '#scheduler/node-load.ts';
import { countedUsage } from '../../leader/usage-counters.ts';
import { isStep } from '../../orchestrator/roles.ts';
import { nodeNameOf } from '../../orchestrator/slots.ts';
import { withPrerequisites } from '../../orchestrator/steps.ts';
import type { StoreView } from '../../store/view.ts';

interface Overfull {
  readonly name: string;
  readonly lackingBytes: number;
}

/** Returns the nodes that get tasks in a forecast, and then lack memory for what their tasks have lately used. */
export async function overfullNodes(before: StoreView, after: StoreView): Promise<Overfull[]> {
  if (after.memoryEstimates.size === 0) return [];
  const [had, has] = [await countedUsage(before), await countedUsage(after)];
  return [...after.nodes.all()].flatMap((node) => {
    const earlier = new NodeLoad(node, had.nodes.of(node.id), before.memoryEstimates);
    const { roomBytes } = new NodeLoad(node, has.nodes.of(node.id), after.memoryEstimates);
    const name = nodeNameOf(after.nodes, node.id);
    return roomBytes < Math.min(0, earlier.roomBytes) ? [{ name, lackingBytes: -roomBytes }] : [];
  });
}

export function overfullWarning({ name, lackingBytes }: Overfull): string {
  return `Node ${name} would lack ${humanSize(lackingBytes)} of memory for what its tasks have lately used.`;
}

/** Sums up a forecast in which these nodes have failed. */
export function lossOf(
  before: StoreView,
  after: StoreView,
  lost: readonly NodeId[],
): Omit<FailureCostView, 'HasQuorum' | 'Overfull'> {
  const isLost = (id: NodeId | undefined): boolean => id !== undefined && lost.includes(id);
  const volumes = [...before.volumes.all()].filter(
    ({ data, users }) => isLost(data?.nodeId) && users.length > 0,
  );
  const { waiting = [], replaced = [] } = Object.groupBy(volumes, ({ id }) =>
    isLost(after.volumes.get(id)?.data?.nodeId) ? 'waiting' : 'replaced',
  );
  const routed = [...before.services.all()].filter(
    (service) => routesOf(service.spec).length > 0 && isServed(before, service, []),
  );
  const { down = [], interrupted = [] } = Object.groupBy(routed, (service) => {
    // A step has ended, and a service that is down already is no effect of the failure.
    const needed = [...withPrerequisites(before, [service])].filter(
      (each) => each === service || (!isStep(each) && !isJob(each.spec.mode) && isServed(before, each, [])),
    );
    const worksIn = (view: StoreView): boolean => needed.every((each) => isServed(view, each, lost));
    if (worksIn(before)) return 'served';
    return worksIn(after) ? 'interrupted' : 'down';
  });
  return {
    VolumesUnavailable: waiting.map(({ id }) => id).sort(),
    VolumesReplaced: replaced.map(({ id }) => id).sort(),
    RoutesDown: down.map(({ spec }) => spec.name).sort(),
    RoutesInterrupted: interrupted.map(({ spec }) => spec.name).sort(),
  };
}

/** Whether a service has a running task and an ingress node apart from these nodes. */
function isServed(view: StoreView, service: Service, lost: readonly NodeId[]): boolean {
  const nodes = [...view.nodes.all()].filter(
    ({ id, status }) => status.state === 'ready' && !lost.includes(id),
  );
  const runs = view.tasks
    .lazyByService(service.id)
    .some(
      (task) =>
        task.state === TaskState.Running &&
        !isAskedToStop(task) &&
        nodes.some(({ id }) => id === task.nodeId),
    );
  return runs && nodes.some((node) => isIngressNode(node, view.cluster));
}
