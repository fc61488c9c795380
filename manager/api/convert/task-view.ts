import type { TaskJson } from '#proto/api/docker.ts';
import { listField } from '#proto/api/specs/fields.ts';
import { portConfig } from '#proto/api/specs/service-spec.ts';
import { taskSpec } from '#proto/api/specs/task-spec.ts';
import type { Network, Revision, Task, TaskStatus } from '#proto/types/objects.ts';
import { type IpamConfig, isJob } from '#proto/types/specs.ts';
import { taskStateName } from '#proto/types/states.ts';
import { withIpv6 } from '../../allocator/dual-stack.ts';
import { balancedAs, hasTrafficCheck } from '../../dispatcher/plan/rows.ts';
import { shownErrorOf } from '../../orchestrator/explain/task-reason.ts';
import { iterationOfTasks } from '../../orchestrator/schedules/iteration.ts';
import type { StoreView } from '../../store/view.ts';
import { DRIVER_DEFAULT, optionsOf } from './network.ts';
import { metaView, timestamp } from './time.ts';

const ports = listField(portConfig);

/** Converts a task for the API. */
export function taskView(view: StoreView, task: Task): TaskJson {
  const revision = view.revision(task.serviceId, task.specVersion);
  const attachments = attachmentsView(view, task);
  return {
    ID: task.id,
    ...metaView(task),
    Labels: {},
    Spec: specView(revision),
    ServiceID: task.serviceId,
    ...slotView(view, task),
    ...(task.nodeId !== undefined && { NodeID: task.nodeId }),
    Status: statusView(task.status, shownErrorOf(view, task)),
    DesiredState: taskStateName(task.desired),
    ...(attachments.length > 0 && { NetworksAttachments: attachments }),
    ...(task.status.hasWrittenFiles && { HasWrittenFiles: true }),
    ...trafficView(view, task),
    Volumes: null,
  };
}

function trafficView({ services, nodes }: StoreView, task: Task): Pick<TaskJson, 'GetsTraffic'> {
  const service = services.get(task.serviceId);
  if (!hasTrafficCheck(service) && task.status.passesTraffic === undefined) return {};
  return { GetsTraffic: balancedAs(task, task.nodeId && nodes.get(task.nodeId), service).active };
}

/** As in Docker, a job's slots are shown from 0, slot 0 is omitted, and `JobIteration` identifies the task's run. */
function slotView(
  { services }: StoreView,
  { serviceId, slot, specVersion }: Task,
): Pick<TaskJson, 'Slot' | 'JobIteration'> {
  const service = services.get(serviceId);
  if (service === undefined || !isJob(service.spec.mode)) return slot === 0 ? {} : { Slot: slot };
  const JobIteration = { Index: iterationOfTasks(service, specVersion) };
  return { ...(slot > 1 && { Slot: slot - 1 }), JobIteration };
}

function specView(revision: Revision | undefined): TaskJson['Spec'] {
  const { Runtime: _, ...spec } = (taskSpec.encode(revision?.task) ?? {}) as TaskJson['Spec'] & {
    Runtime?: string;
  };
  return spec;
}

function statusView(status: TaskStatus, error: string | undefined): TaskJson['Status'] {
  const { container } = status;
  return {
    Timestamp: timestamp(status.atMs),
    State: taskStateName(status.state),
    Message: status.message,
    ...(error !== undefined && { Err: error }),
    ...(container && {
      ContainerStatus: {
        ContainerID: container.id,
        PID: container.pid ?? 0,
        ExitCode: container.exitCode ?? 0,
      },
    }),
    PortStatus: status.ports && status.ports.length > 0 ? { Ports: ports.encode(status.ports) } : {},
  };
}

/** Returns the task's networks that still exist. Missing addresses are omitted, because clients parse the field. */
function attachmentsView(view: StoreView, task: Task): NonNullable<TaskJson['NetworksAttachments']> {
  return [...ingressOf(view, task), ...task.networks].flatMap(({ networkId, addresses }) => {
    const network = view.networks.get(networkId);
    if (network === undefined) return [];
    const shown = addresses.flatMap((address) => withIpv6(network, address));
    return [{ Network: networkView(network), ...(shown.length > 0 && { Addresses: shown }) }];
  });
}

/** Returns the ingress network if the task's service publishes ports there. Tasks have no addresses on it. */
function ingressOf({ services, networks }: StoreView, { serviceId }: Task): Task['networks'] {
  return (services.get(serviceId)?.endpoint?.vips ?? [])
    .filter(({ networkId }) => networks.get(networkId)?.spec.ingress)
    .map(({ networkId }) => ({ networkId, addresses: [] }));
}

function networkView(network: Network): { readonly ID: string } & Record<string, unknown> {
  const { spec, ipam } = network;
  const driver = spec.driver ?? DRIVER_DEFAULT;
  return {
    ID: network.id,
    ...metaView(network),
    Spec: {
      Name: spec.name,
      Labels: spec.labels ?? {},
      DriverConfiguration: { Name: driver },
      ...(spec.ipv6 && { IPv6Enabled: true }),
      ...(spec.internal && { Internal: true }),
      ...(spec.attachable && { Attachable: true }),
      ...(spec.ingress && { Ingress: true }),
      ...(spec.ipam && { IPAMOptions: ipamView(spec.ipam.driver, spec.ipam.configs) }),
      Scope: 'swarm',
    },
    DriverState: { Name: driver, Options: optionsOf(network) },
    ...(ipam && { IPAMOptions: ipamView(undefined, ipam) }),
  };
}

function ipamView(driver = 'default', configs: readonly IpamConfig[] = []): Record<string, unknown> {
  return {
    Driver: { Name: driver },
    ...(configs.length > 0 && { Configs: configs.map(rangeView) }),
  };
}

function rangeView({ subnet, range, gateway }: IpamConfig): Record<string, string> {
  return {
    ...(subnet !== undefined && { Subnet: subnet }),
    ...(range !== undefined && { Range: range }),
    ...(gateway !== undefined && { Gateway: gateway }),
  };
}
