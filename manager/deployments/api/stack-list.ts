import type { StackView } from '#proto/api/stacks.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { Stack } from '#proto/types/deployment.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { Node, Service } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { timestamp } from '../../api/convert/time.ts';
import { nextDeploymentNumber } from '../../control/revisions.ts';
import { addressOf } from '../../ingress/address.ts';
import { idlenessOf } from '../../orchestrator/explain/service-health.ts';
import { taskCounts } from '../../orchestrator/explain/task-counts.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { hasSucceeded, newestOf } from '../../orchestrator/slots.ts';
import { stackOf } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';

/** Returns the stacks that have a service, an unfinished deployment, an expiry or volumes to delete, in order of name. */
export async function listStacks(view: StoreView): Promise<StackView[]> {
  const present = [...view.services.all()].filter(({ pendingDelete }) => !pendingDelete);
  const services = Map.groupBy(present, stackOf);
  const names = new Set([
    ...services.keys(),
    ...[...view.stacks.all()].map(({ id }) => id),
    ...[...view.deployments.unfinished.all()].map(({ stack }) => stack),
  ]);
  const nodes = new Map([...view.nodes.all()].map((node) => [node.id, node]));
  const stacks: StackView[] = [];
  for (const name of [...names].filter((each) => each !== undefined).sort()) {
    stacks.push(stackView(view, nodes, name, services.get(name) ?? []));
    await yieldToEventLoop();
  }
  return stacks;
}

function stackView(
  view: StoreView,
  nodes: ReadonlyMap<NodeId, Node>,
  name: string,
  services: readonly Service[],
): StackView {
  const counted = services.map((service) => ({ service, ...taskCounts(view, nodes, service) }));
  const completed = counted.filter((each) => idlenessOf(view, each.service, each) === 'completed').length;
  const counts = counted
    .filter(({ service }) => !isJob(service.spec.mode))
    .map(({ service, running, desired }) => ({
      running,
      desired: running < desired ? desired - succeededSlots(view, service) : desired,
    }));
  const number = nextDeploymentNumber(view, name) - 1;
  // The newest deployment has no row if `docker stack deploy` has made it.
  const newest = view.deployments.byStack(name).find((each) => each.number === number);
  const { stage, result } = newest?.status ?? {};
  const row = view.stacks.get(name);
  return {
    Name: name,
    Services: services.length,
    ...(completed > 0 && { CompletedServices: completed }),
    RunningTasks: counts.reduce((sum, { running }) => sum + running, 0),
    DesiredTasks: counts.reduce((sum, { desired }) => sum + desired, 0),
    ...(number > 0 && { Deployment: number }),
    ...(stage !== undefined && { Stage: stage }),
    ...(result !== undefined && { Result: result }),
    ...(row && endOf(view, row, services)),
    UpdatedAt: timestamp(
      Math.max(
        newest?.updatedAtMs ?? row?.updatedAtMs ?? 0,
        ...services.map(({ updatedAtMs }) => updatedAtMs),
      ),
    ),
  };
}

function endOf(
  view: StoreView,
  { id, expiry, preview, removal, isSuspended }: Stack,
  services: readonly Service[],
): Pick<StackView, 'ExpiresAt' | 'Preview' | 'Removing'> {
  const [Address] = services
    .flatMap(({ spec }) => routesOf(spec))
    .toSorted((a, b) => a.path.length - b.path.length)
    .flatMap((route) =>
      route.hosts.flatMap((host) => (host.startsWith(`${id}.`) ? addressOf(view, route, host) : [])),
    );
  return {
    ...(expiry && !isSuspended && { ExpiresAt: timestamp(expiry.atMs) }),
    ...(preview && { Preview: { Name: preview.name, Of: preview.of, ...(Address && { Address }) } }),
    ...(removal && { Removing: true }),
  };
}

/** Counts the slots whose task has ended as it should, such as that of a setup step. They lack no task. */
function succeededSlots(view: StoreView, service: Service): number {
  if (service.spec.mode.kind !== 'replicated') return 0;
  return stateOf(view, service)
    .slotsWhere((tasks) => tasks.some(({ state }) => state === TaskState.Complete))
    .filter((slot) => hasSucceeded(service, newestOf(slot))).length;
}
