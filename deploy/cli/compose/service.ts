import type { NamedJson } from '#proto/api/stacks.ts';
import { messageOf } from '#proto/base/errors.ts';
import { checkLogOptions, LOG_DRIVERS } from '#proto/logs/options.ts';
import { IMAGE_LABEL } from '#proto/types/stacks.ts';
import { containerOf, hookLabelsOf } from './container.ts';
import { dependencyLabelOf, joinLabelsOf } from './dependencies.ts';
import {
  healthLabelOf,
  leavesOrderOpen,
  modeOf,
  placementOf,
  restartPolicyOf,
  updateConfigsOf,
} from './deploy.ts';
import { devicesOf } from './devices.ts';
import { filled, type Compose as Json } from './json.ts';
import { mountsOf } from './mounts.ts';
import { type AttachmentJson, attachmentsOf, nameLabelOf } from './networks.ts';
import { loopbackLabelOf, type PortJson, portsOf } from './ports.ts';
import {
  imageNameOf,
  type MountJson,
  type ServiceContext,
  serviceNameOf,
  withStackLabel,
} from './project.ts';
import type { BoundFile } from './relative-binds.ts';
import { resourcesOf } from './resources.ts';
import { routeLabelsOf } from './route-labels.ts';
import { type DataUse, dataUsesOf, filePathsOf } from './secrets-and-configs.ts';
import { checkTargetsFit } from './targets.ts';
import { compareText } from './values.ts';

/** What the tasks of a service hold on their node. */
interface Claims {
  readonly mounts: readonly MountJson[];
  readonly ports: readonly PortJson[];
  readonly networks: readonly AttachmentJson[];
  readonly devices: readonly Json[];
}

/** Returns the spec of a service, and the configs that replace its relative binds. */
export function serviceOf(context: ServiceContext): {
  spec: NamedJson;
  configs: NamedJson[];
  startsFirstIfRoom: boolean;
} {
  const { project, service } = context;
  const { mounts, files } = mountsOf(context);
  const { secrets, configs } = checkedDataUsesOf(context, mounts, files);
  const claims = {
    mounts,
    ports: portsOf(context),
    networks: attachmentsOf(context),
    devices: devicesOf(context),
  };
  const Image = imageNameOf(project.model, context.name, service);
  const labels = {
    ...healthLabelOf(context),
    ...service.deploy?.labels,
    ...routeLabelsOf(context),
    ...dependencyLabelOf(context),
    ...nameLabelOf(context),
    ...loopbackLabelOf(context),
    ...joinLabelsOf(context),
    ...hookLabelsOf(context),
    [IMAGE_LABEL]: Image,
  };
  const overlaps = canOverlap(context, claims);
  const reserves = Boolean(filled(service.deploy?.resources?.reservations) ?? service.mem_reservation);
  const spec = {
    Name: serviceNameOf(project, context.name),
    Labels: withStackLabel(project, labels),
    TaskTemplate: {
      ContainerSpec: {
        Image,
        ...containerOf(context),
        Mounts: filled(mounts),
        Devices: filled(claims.devices),
        Secrets: referencesOf('SecretName', secrets),
        Configs: referencesOf('ConfigName', configs),
      },
      Resources: resourcesOf(context),
      RestartPolicy: restartPolicyOf(context),
      Placement: placementOf(context),
      Networks: claims.networks,
      LogDriver: logDriverOf(context),
    },
    Mode: modeOf(context),
    ...updateConfigsOf(context, overlaps && !reserves),
    EndpointSpec: { Mode: service.deploy?.endpoint_mode?.toLowerCase(), Ports: filled(claims.ports) },
  };
  return {
    spec,
    configs: files.map(({ config }) => config),
    startsFirstIfRoom: overlaps && reserves && leavesOrderOpen(service),
  };
}

function checkedDataUsesOf(
  context: ServiceContext,
  mounts: readonly MountJson[],
  files: readonly BoundFile[],
): { secrets: DataUse[]; configs: DataUse[] } {
  const secrets = dataUsesOf(context, 'secrets');
  const configs = [...dataUsesOf(context, 'configs'), ...files.map(({ use }) => use)];
  checkTargetsFit(context, mounts, [...filePathsOf('secrets', secrets), ...filePathsOf('configs', configs)]);
  return { secrets, configs };
}

function referencesOf(field: 'SecretName' | 'ConfigName', uses: readonly DataUse[]): Json[] | undefined {
  const sorted = uses.toSorted((a, b) => compareText(a.name, b.name));
  return filled(sorted.map(({ name, target }) => ({ [field]: name, ...target })));
}

function logDriverOf({ service, warn, refuse }: ServiceContext): Json | undefined {
  const { driver, options } = service.logging ?? {};
  if (driver === undefined && options === undefined) return undefined;
  const Name = driver ?? 'json-file';
  if (!LOG_DRIVERS.includes(Name)) {
    warn(
      'logging.driver',
      `${Name} is not implemented, so the node's log driver is used. Shoal has ${LOG_DRIVERS.join(', ')}`,
    );
    return undefined;
  }
  try {
    checkLogOptions({ LogConfig: { Type: Name, Config: options ?? {} } });
  } catch (error) {
    refuse('logging.options', messageOf(error));
  }
  return { Name, Options: options };
}

/** Whether an old and a new task can run at once, also if the cluster has one node with enough CPU and memory. */
function canOverlap({ service }: ServiceContext, { mounts, ports, networks, devices }: Claims): boolean {
  const { placement, resources } = service.deploy ?? {};
  const obstacles = [
    mounts.some(
      ({ Type, Source, ReadOnly }) => (Type === 'volume' || Type === 'bind') && Source && !ReadOnly,
    ),
    ports.some(({ PublishMode }) => PublishMode === 'host'),
    networks.some(({ Target }) => Target === 'host'),
    devices.length > 0,
    service.privileged,
    service.pid === 'host' || service.ipc === 'host',
    // The new task might wait for ever for the room that the old one takes.
    placement?.max_replicas_per_node,
    filled(resources?.reservations?.generic_resources),
    filled(resources?.reservations?.devices),
  ];
  return !obstacles.some(Boolean);
}
