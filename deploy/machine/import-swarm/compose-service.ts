import { LOG_DRIVERS } from '#proto/logs/options.ts';
import type { PortConfig, ServiceSpec, TaskSpec } from '#proto/types/specs.ts';
import { IMAGE_LABEL, shortName } from '#proto/types/stacks.ts';
import { type Compose, filled, given, type Report } from '../../cli/compose/json.ts';
import { composeContainer } from './compose-container.ts';
import { composeDeploy } from './compose-deploy.ts';
import type { StackKeys } from './stack-names.ts';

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
