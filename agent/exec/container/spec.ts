import type { HealthConfig } from '#proto/image/health-config.ts';
import { NODE_PLATFORM } from '#proto/image/platform.ts';
import { DEFAULT_PROJECT } from '#proto/types/access/rights.ts';
import type { NetworkAttachment } from '#proto/types/objects.ts';
import { isOneOff, settingsOf } from '#proto/types/settings/read.ts';
import type {
  ContainerSpec,
  DeviceMapping,
  GenericResource,
  Healthcheck,
  PortConfig,
  SelinuxContext,
  TaskSpec,
} from '#proto/types/specs.ts';
import { SERVICE_ID_LABEL, TASK_LABEL } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { TaskState } from '#proto/types/states.ts';
import { expandTemplates, type TemplateFacts, taskNameOf } from '#proto/types/task-template.ts';
import type { CreateRequest, HostConfig } from '../../core/containers/container-types.ts';
import { PRIORITIES } from '../../core/containers/priorities.ts';
import type { ClusterAttachment, TaskExtras } from '../../core/engine.ts';
import type { ContainerConfig } from '../../core/image/container-config.ts';
import { resourceVariables } from '../../task/generic-resources.ts';
import type { TaskContext } from '../executor.ts';
import { mountOf } from './mounts.ts';

type Device = NonNullable<HostConfig['Devices']>[number];

/** The generic resources of the node that are assigned to a task. */
export interface AssignedResources {
  readonly resources: readonly GenericResource[];
  /** Paths of the devices among them. */
  readonly devices: readonly string[];
}

/** Returns the request to create the container of a task. Throws if a template in the spec cannot be expanded. */
export function containerOf(
  context: TaskContext,
  { resources, devices }: AssignedResources = { resources: [], devices: [] },
): {
  name: string;
  request: CreateRequest;
  extras: TaskExtras;
} {
  const facts = templateFactsOf(context);
  const name = taskNameOf(facts);
  const expanded = expandTemplates(context.revision.task.container, facts);
  const spec = {
    ...expanded,
    env: [...(expanded.env ?? []), ...resourceVariables(resources)],
    devices: [...(expanded.devices ?? []), ...devices.map((pathOnHost) => ({ pathOnHost }))],
  };
  return {
    name,
    request: {
      config: configOf(spec, context, name),
      hostConfig: hostConfigOf(spec, context),
      endpoints: endpointsOf(context),
    },
    extras: { ...extrasOf(context), ...(resources.length === 0 ? {} : { resources }) },
  };
}

export function originOf({ task, revision }: TaskContext): NonNullable<TaskExtras['origin']> {
  const stack = revision.serviceLabels?.[STACK_LABEL];
  const { project = DEFAULT_PROJECT, projectId } = task;
  return { project, ...(projectId !== undefined && { projectId }), ...(stack !== undefined && { stack }) };
}

export function templateFactsOf({ task, revision, node }: TaskContext): TemplateFacts {
  const { serviceName: name, serviceLabels: labels } = revision;
  return {
    service: { id: task.serviceId, name, ...(labels === undefined ? {} : { labels }) },
    node: { id: node.nodeId, hostname: task.nodeHostname ?? node.hostname, ...NODE_PLATFORM },
    task: { id: task.id, slot: task.slot },
  };
}

/** Whether the task is a command of `shoal run` that reads the input of its client. */
export function awaitsClient({ revision }: TaskContext): boolean {
  return revision.task.container.openStdin === true && isOneOff({ labels: revision.serviceLabels });
}

function configOf(spec: ContainerSpec, context: TaskContext, name: string): ContainerConfig {
  return {
    Image: spec.image,
    Hostname: spec.hostname || (context.task.hostname ?? ''),
    User: spec.user ?? '',
    Env: spec.env ?? [],
    Cmd: spec.args ?? null,
    Entrypoint: spec.command ?? null,
    WorkingDir: spec.dir ?? '',
    Tty: spec.tty ?? false,
    OpenStdin: spec.openStdin ?? false,
    ...(awaitsClient(context) && { StdinOnce: true }),
    Labels: { ...spec.labels, ...swarmLabels(context, name) },
    ...(spec.stopSignal === undefined ? {} : { StopSignal: spec.stopSignal }),
    // Used when the engine stops the container itself, at a shutdown of the machine.
    ...(spec.stopGracePeriodNs === undefined ? {} : { StopTimeout: Math.ceil(spec.stopGracePeriodNs / 1e9) }),
    ...(spec.healthcheck === undefined ? {} : { Healthcheck: healthOf(spec.healthcheck) }),
    ExposedPorts: Object.fromEntries((context.revision.ports ?? []).map((port) => [portKey(port), {}])),
  };
}

function swarmLabels({ task, revision, node }: TaskContext, name: string): Record<string, string> {
  return {
    'com.docker.swarm.node.id': node.nodeId,
    [SERVICE_ID_LABEL]: task.serviceId,
    'com.docker.swarm.service.name': revision.serviceName,
    'com.docker.swarm.task': '',
    [TASK_LABEL]: task.id,
    'com.docker.swarm.task.name': name,
  };
}

function healthOf(check: Healthcheck): HealthConfig {
  return {
    ...(check.test === undefined ? {} : { Test: check.test }),
    Interval: check.intervalNs ?? 0,
    Timeout: check.timeoutNs ?? 0,
    StartPeriod: check.startPeriodNs ?? 0,
    StartInterval: check.startIntervalNs ?? 0,
    Retries: check.retries ?? 0,
  };
}

function hostConfigOf(spec: ContainerSpec, context: TaskContext): HostConfig {
  const task = context.revision.task;
  const { qosClass } = context.task;
  return {
    NetworkMode: networkModeOf(context),
    PortBindings: hostPortsOf(context.revision.ports ?? []),
    Mounts: (spec.mounts ?? []).map(mountOf),
    ReadonlyRootfs: spec.readOnly ?? false,
    Init: spec.init ?? null,
    ExtraHosts: (spec.hosts ?? []).map(extraHostOf),
    GroupAdd: spec.groups ?? null,
    Dns: spec.dns?.nameservers ?? null,
    DnsSearch: spec.dns?.search ?? null,
    DnsOptions: spec.dns?.options ?? null,
    CapAdd: spec.capabilityAdd ?? null,
    CapDrop: spec.capabilityDrop ?? null,
    Sysctls: spec.sysctls ?? null,
    Ulimits: (spec.ulimits ?? []).map(({ name, hard, soft }) => ({ Name: name, Hard: hard, Soft: soft })),
    SecurityOpt: securityOf(spec),
    ...(qosClass && PRIORITIES[qosClass]),
    ...givenHostConfig(spec),
    ...(task.logDriver === undefined
      ? {}
      : { LogConfig: { Type: task.logDriver.name, Config: task.logDriver.options ?? {} } }),
    ...resourcesOf(task),
  };
}

/** Returns the settings that a service spec has under the same names as a container. */
function givenHostConfig(spec: ContainerSpec): HostConfig {
  return {
    ...(spec.privileged === undefined ? {} : { Privileged: spec.privileged }),
    ...(spec.devices?.length ? { Devices: spec.devices.map(deviceOf) } : {}),
    ...(spec.deviceCgroupRules === undefined ? {} : { DeviceCgroupRules: spec.deviceCgroupRules }),
    ...(spec.oomScoreAdj === undefined ? {} : { OomScoreAdj: spec.oomScoreAdj }),
    ...(spec.shmSize === undefined ? {} : { ShmSize: spec.shmSize }),
    ...(spec.umask === undefined ? {} : { Umask: spec.umask }),
    ...(spec.pidMode === undefined ? {} : { PidMode: spec.pidMode }),
    ...(spec.ipcMode === undefined ? {} : { IpcMode: spec.ipcMode }),
    ...(spec.cgroupnsMode === undefined ? {} : { CgroupnsMode: spec.cgroupnsMode }),
  };
}

function deviceOf({ pathOnHost, pathInContainer, cgroupPermissions }: DeviceMapping): Device {
  return {
    PathOnHost: pathOnHost,
    PathInContainer: pathInContainer ?? pathOnHost,
    CgroupPermissions: cgroupPermissions ?? 'rwm',
  };
}

function securityOf({ privileged, privileges = {}, securityOpt = [] }: ContainerSpec): string[] | null {
  const { noNewPrivileges, seccomp, apparmor, selinuxContext } = privileges;
  const options = [
    ...(noNewPrivileges ? ['no-new-privileges'] : []),
    // A privileged container gets no seccomp profile unless one is named explicitly.
    ...(privileged && seccomp?.mode === 'default' ? ['seccomp=builtin'] : []),
    ...(seccomp?.mode === 'unconfined' ? ['seccomp=unconfined'] : []),
    ...(seccomp?.mode === 'custom' ? [`seccomp=${decodedProfile(seccomp.profile)}`] : []),
    ...(apparmor?.mode === 'disabled' ? ['apparmor=unconfined'] : []),
    ...labelOptions(selinuxContext),
    ...securityOpt,
  ];
  return options.length === 0 ? null : options;
}

function labelOptions({ disable, ...parts }: Partial<SelinuxContext> = {}): string[] {
  const given = Object.entries(parts).filter(([, value]) => value !== '');
  return [...(disable ? ['label=disable'] : []), ...given.map(([part, value]) => `label=${part}:${value}`)];
}

function decodedProfile(profile = ''): string {
  return Buffer.from(profile, 'base64').toString();
}

/** Applies limits only. As in Docker, reservations only affect the scheduler. */
function resourcesOf({ resources }: TaskSpec): Partial<HostConfig> {
  const { limits, swapBytes, memorySwappiness = -1 } = resources ?? {};
  return {
    ...(swapBytes === undefined ? {} : { MemorySwap: withSwap(limits?.memoryBytes ?? 0, swapBytes) }),
    ...(memorySwappiness < 0 ? {} : { MemorySwappiness: memorySwappiness }),
    ...(limits?.nanoCpus === undefined ? {} : { NanoCpus: limits.nanoCpus }),
    ...(limits?.memoryBytes === undefined ? {} : { Memory: limits.memoryBytes }),
    ...(limits?.pids === undefined ? {} : { PidsLimit: limits.pids }),
  };
}

/** Returns the container's combined limit for memory and swap; -1 for no limit. */
function withSwap(memoryBytes: number, swapBytes: number): number {
  return swapBytes < 0 ? -1 : memoryBytes + swapBytes;
}

/**
 * Returns the network mode. A node-local network is the container's mode; overlay networks are attached through
 * `extras`.
 */
function networkModeOf({ networks }: TaskContext): string {
  const local = networks.find(({ driver }) => driver !== 'overlay');
  if (local === undefined) return networks[0]?.name ?? 'default';
  return local.driver === 'null' ? 'none' : local.name;
}

/** Returns the task's endpoints on the networks of which each node has its own instance. */
function endpointsOf({ networks, revision }: TaskContext): CreateRequest['endpoints'] {
  const endpoints = (revision.task.networks ?? []).flatMap(
    ({ target, aliases = null, driverOpts = null }) => {
      const network = networks.find(({ id }) => id === target);
      return network?.perNode ? [[network.name, { Aliases: aliases, DriverOpts: driverOpts }] as const] : [];
    },
  );
  return Object.fromEntries(endpoints);
}

function extrasOf({ task, networks, revision }: TaskContext): TaskExtras {
  const byId = new Map(networks.map((network) => [network.id, network]));
  const { loopbackPorts, runsOnce } = settingsOf({ labels: revision.serviceLabels });
  const { condition = 'any' } = revision.task.restart ?? {};
  const endsWithSuccess =
    condition !== 'any' || runsOnce || task.lifecycle?.runsOnce || task.desired === TaskState.Complete;
  return {
    ...(endsWithSuccess && { endsWithSuccess }),
    ...(task.replacesHealthy && { replacesHealthy: true }),
    ...(task.qosClass === 'expiring' && { hasLowIoWeight: true }),
    attachments: task.networks.flatMap((attachment) =>
      attachmentOf(attachment, byId.get(attachment.networkId), revision.task),
    ),
    mesh:
      (revision.ports ?? []).some(({ publishMode }) => publishMode === 'ingress') ||
      (loopbackPorts !== undefined && !networks.some(({ driver }) => driver === 'host' || driver === 'null')),
  };
}

function attachmentOf(
  attachment: NetworkAttachment,
  network: TaskContext['networks'][number] | undefined,
  { networks = [] }: TaskContext['revision']['task'],
): ClusterAttachment[] {
  const address = attachment.addresses[0]?.split('/')[0];
  if (network === undefined || network.driver !== 'overlay' || address === undefined) return [];
  const { id: networkId, name: networkName } = network;
  const { driverOpts } = networks.find(({ target }) => target === networkId) ?? {};
  return [
    { networkId, networkName, address, aliases: attachment.aliases ?? [], ...(driverOpts && { driverOpts }) },
  ];
}

function portKey({ targetPort, protocol }: PortConfig): string {
  return `${targetPort}/${protocol}`;
}

function hostPortsOf(ports: readonly PortConfig[]): NonNullable<HostConfig['PortBindings']> {
  const bindings: Record<string, { HostIp: string; HostPort: string }[]> = {};
  for (const port of ports) {
    if (port.publishMode !== 'host') continue;
    const binding = { HostIp: '', HostPort: port.publishedPort ? String(port.publishedPort) : '' };
    bindings[portKey(port)] = [...(bindings[portKey(port)] ?? []), binding];
  }
  return bindings;
}

/** Converts `ip name…` of a service spec to `name:ip` of a container. */
function extraHostOf(line: string): string {
  const [address, ...names] = line.trim().split(/\s+/);
  return `${names[0] ?? ''}:${address ?? ''}`;
}
