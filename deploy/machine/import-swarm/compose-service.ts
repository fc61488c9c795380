import { LOG_DRIVERS } from '#proto/logs/options.ts';
import { bytesOf, cpusOf, durationOf } from '#proto/text/plans/file-units.ts';
import type {
  PortConfig,
  ResourceRequirements,
  RestartPolicy,
  ServiceMode,
  ServiceSpec,
  TaskSpec,
  UpdateConfig,
} from '#proto/types/specs.ts';
import { IMAGE_LABEL, shortName } from '#proto/types/stacks.ts';
import { type Compose, filled, given, type Report } from '../../cli/compose/json.ts';
import { composeContainer } from './compose-container.ts';
import type { StackKeys } from './stack-names.ts';
import { ownLabels } from './stack-names.ts';

/** Converts a service to its part of a stack file. With `digests`, images keep the digest that the swarm has added. */
export function composeService(
  spec: ServiceSpec,
  keys: StackKeys,
  { digests }: { readonly digests: boolean },
  report: Report,
): Compose {
  return (
    given({
      image: digests ? spec.task.container.image : imageOf(spec),
      ...composeContainer(spec.task.container, keys, report),
      networks: networksOf(spec, keys),
      ports: spec.endpoint?.ports?.map((port) => portOf(port, report)),
      logging: loggingOf(spec.task, report),
      deploy: composeDeploy(spec, report),
    }) ?? {}
  );
}

/** Returns the image as the user named it. A digest after a tag was added by the client or the swarm. */
function imageOf({ labels, task }: ServiceSpec): string {
  const { image } = task.container;
  const [name = '', digest] = image.split('@');
  const named = labels?.[IMAGE_LABEL];
  if (named === image || (named !== undefined && `${named}:latest` === name)) return named;
  return digest !== undefined && /:[^/]+$/.test(name) ? name : image;
}

/** Returns a service's `networks` without what `docker stack deploy` adds: the network `default`, the name as alias. */
function networksOf({ name, task }: ServiceSpec, keys: StackKeys): Compose | undefined {
  const own = shortName(keys.stack, name);
  const networks = (task.networks ?? []).map(({ target, aliases = [], driverOpts }) => {
    const others = aliases.filter((alias) => alias !== own);
    const settings = given({ aliases: filled(others), driver_opts: driverOpts });
    return [keys.networks.get(target) ?? target, settings ?? null] as const;
  });
  const isDefault = networks.every(([key, settings]) => key === 'default' && settings === null);
  return isDefault ? undefined : Object.fromEntries(networks);
}

function portOf(
  { name, targetPort, publishedPort, protocol, publishMode }: PortConfig,
  report: Report,
): Compose | undefined {
  if (name) report(`the name ${name} of port ${targetPort}: stack files have no key for it`);
  return given({ target: targetPort, published: publishedPort, protocol, mode: publishMode });
}

function loggingOf({ logDriver }: TaskSpec, report: Report): Compose | undefined {
  if (logDriver === undefined || LOG_DRIVERS.includes(logDriver.name))
    return logDriver && given({ driver: logDriver.name, options: logDriver.options });
  report(`log driver ${logDriver.name}: Shoal has ${LOG_DRIVERS.join(', ')}; the daemon's default is used`);
  return undefined;
}

/** Returns the `deploy` section of a service in a stack file: how the swarm runs and updates the tasks. */
function composeDeploy(spec: ServiceSpec, report: Report): Compose | undefined {
  const { resources, restart, placement } = spec.task;
  return given({
    ...modeOf(spec.mode, report),
    endpoint_mode: spec.endpoint?.mode === 'dnsrr' ? 'dnsrr' : undefined,
    labels: ownLabels(spec.labels),
    update_config: updateOf(spec.update),
    rollback_config: updateOf(spec.rollback),
    restart_policy: restartOf(restart),
    resources: resourcesOf(resources, report),
    placement: given({
      constraints: placement?.constraints,
      preferences: placement?.preferences?.map((spread) => ({ spread })),
      max_replicas_per_node: placement?.maxReplicas,
    }),
  });
}

function modeOf(mode: ServiceMode, report: Report): Compose {
  if (mode.kind === 'replicated') return { replicas: mode.replicas };
  if (mode.kind !== 'replicated-job') return { mode: mode.kind };
  const { maxConcurrent, totalCompletions } = mode;
  if (maxConcurrent !== totalCompletions)
    report(
      `a limit of ${maxConcurrent} concurrent tasks: in stack files, all ${totalCompletions} of a job run at once`,
    );
  return { mode: mode.kind, replicas: totalCompletions };
}

function updateOf(config: UpdateConfig | undefined): Compose | undefined {
  if (config === undefined) return undefined;
  return given({
    parallelism: config.parallelism ?? 0,
    delay: durationOf(config.delayNs),
    failure_action: config.failureAction,
    monitor: durationOf(config.monitorNs),
    max_failure_ratio: config.maxFailureRatio,
    order: config.order,
  });
}

function restartOf(policy: RestartPolicy | undefined): Compose | undefined {
  if (policy === undefined) return undefined;
  return given({
    condition: policy.condition,
    delay: durationOf(policy.delayNs),
    max_attempts: policy.maxAttempts,
    window: durationOf(policy.windowNs),
  });
}

function resourcesOf(resources: ResourceRequirements = {}, report: Report): Compose | undefined {
  const { limits, reservations, ...others } = resources;
  for (const [name, value] of Object.entries(others))
    report(`${name} ${value}: stack files have no key for it`);
  const counted = (reservations?.generic ?? []).flatMap((resource) => {
    if ('count' in resource)
      return [{ discrete_resource_spec: { kind: resource.kind, value: resource.count } }];
    report(`the reserved resource ${resource.kind}=${resource.named}: stack files can only reserve a number`);
    return [];
  });
  return given({
    limits:
      limits &&
      given({ cpus: cpusOf(limits.nanoCpus), memory: bytesOf(limits.memoryBytes), pids: limits.pids }),
    reservations:
      reservations &&
      given({
        cpus: cpusOf(reservations.nanoCpus),
        memory: bytesOf(reservations.memoryBytes),
        generic_resources: filled(counted),
      }),
  });
}
