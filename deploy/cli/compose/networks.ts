import type { NamedJson } from '#proto/api/stacks.ts';
import type { Report } from '#proto/text/deployment-problems.ts';
import { followsCompose } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { sharesNamespace } from './container.ts';
import { becomesJob } from './deploy.ts';
import { filled, given, type Compose as Json } from './json.ts';
import { type ComposeNetwork, type ComposeService, entryOf } from './model.ts';
import {
  objectNameOf,
  type Project,
  type ServiceContext,
  servicesOf,
  withoutDots,
  withStackLabel,
} from './project.ts';
import { compareText, splitOnce } from './values.ts';

export interface AttachmentJson {
  readonly Target: string;
  readonly Aliases?: readonly string[] | undefined;
  readonly DriverOpts?: Json | undefined;
}

/** The networks that every node has. They have no DNS names. */
const PREDEFINED = ['bridge', 'host', 'none'];
const BRIDGE_OPTION = 'com.docker.network.bridge.';
const BINDING_OPTION = `${BRIDGE_OPTION}host_binding_ipv4`;

/** Returns the networks that the stack owns and its services use. */
export function networksOf(project: Project, report: Report): NamedJson[] {
  const used = new Set(servicesOf(project.model).flatMap(([, service]) => networkKeysOf(service)));
  return [...used].sort(compareText).flatMap((key) => {
    const network = entryOf(project.model.networks, key) ?? {};
    if (network.external || PREDEFINED.includes(networkNameOf(project, key))) return [];
    if (network.enable_ipv4 === false)
      report.refuse(
        `networks.${key}.enable_ipv4`,
        'networks of the cluster always have IPv4: remove the key',
      );
    return {
      Name: networkNameOf(project, key),
      Labels: withStackLabel(project, network.labels),
      Driver: network.driver === undefined || network.driver === 'bridge' ? 'overlay' : network.driver,
      Options: optionsOf(key, network, report),
      Internal: network.internal,
      Attachable: network.attachable,
      EnableIPv6: network.enable_ipv6,
      IPAM: ipamOf(network),
    };
  });
}

function networkKeysOf({ network_mode, networks }: ComposeService): string[] {
  return network_mode === undefined ? Object.keys(filled(networks) ?? { default: null }) : [];
}

/** Returns the addresses to which the networks of a service limit the ports that name none. */
export function defaultAddressesOf({ project, service }: ServiceContext): string[] {
  return networkKeysOf(service).flatMap(
    (key) => entryOf(project.model.networks, key)?.driver_opts?.[BINDING_OPTION] ?? [],
  );
}

/** Whether all networks of a service are internal bridges, from which Docker publishes no port. */
export function isIsolated({ project, service }: ServiceContext): boolean {
  const networks = networkKeysOf(service).map((key) => entryOf(project.model.networks, key) ?? {});
  return (
    networks.length > 0 &&
    networks.every(({ internal, driver = 'bridge' }) => internal && driver === 'bridge')
  );
}

function networkNameOf(project: Project, key: string): string {
  const network = entryOf(project.model.networks, key);
  const name = objectNameOf(project, key, network);
  return network?.external ? name : withoutDots(name);
}

function optionsOf(key: string, { driver_opts = {} }: ComposeNetwork, report: Report): Json | undefined {
  const options = Object.entries(driver_opts);
  for (const [name] of options)
    if (name.startsWith(BRIDGE_OPTION) && name !== BINDING_OPTION)
      report.warn(`networks.${key}.driver_opts`, `${name} has no effect: the network is an overlay network`);
  return given(Object.fromEntries(options.filter(([name]) => !name.startsWith(BRIDGE_OPTION))));
}

function ipamOf({ ipam = {} }: ComposeNetwork): Json | undefined {
  return given({
    Driver: ipam.driver,
    Options: ipam.options,
    Config: ipam.config?.map((config) => ({
      Subnet: config.subnet,
      Gateway: config.gateway,
      IPRange: config.ip_range,
      AuxiliaryAddresses: config.aux_addresses,
    })),
  });
}

/** Returns the networks of a service's tasks, in the order of `docker stack deploy`. */
export function attachmentsOf(context: ServiceContext): AttachmentJson[] {
  const { project, service } = context;
  if (service.network_mode !== undefined) return attachmentsOfMode(context, service.network_mode);
  return networkKeysOf(service)
    .map((key) => {
      const { aliases = [], driver_opts, use_service_name_alias } = entryOf(service.networks, key) ?? {};
      const names = use_service_name_alias === false ? aliases : [...aliases, context.name];
      return { ...attachmentTo(context, networkNameOf(project, key), names), DriverOpts: driver_opts };
    })
    .sort((a, b) => compareText(a.Target, b.Target));
}

/**
 * Returns the label by which the names of a service follow the rules of Compose, unless the file sets it. Jobs do not get it:
 * they serve no requests, and a new label would stop a run in progress.
 */
export function nameLabelOf(context: ServiceContext): LabelMap {
  const { nameRules, lifecycle } = SERVICE_SETTINGS;
  const { labels = {} } = context.service.deploy ?? {};
  if (becomesJob(context)) return {};
  if (!(nameRules.label in labels)) return { [nameRules.label]: 'compose' };
  // A file that asks for Swarm's names has not asked for its rules about data.
  return lifecycle.label in labels || followsCompose({ labels }) ? {} : { [lifecycle.label]: 'compose' };
}

function attachmentsOfMode(context: ServiceContext, mode: string): AttachmentJson[] {
  if (sharesNamespace(mode)) return [];
  if (!mode.includes(':'))
    return [attachmentTo(context, mode === 'default' ? 'bridge' : mode, [context.name])];
  context.refuse(
    'network_mode',
    `${mode} is no known mode: write service:NAME, container:NAME, host, none, bridge or the name of a network`,
  );
  return [];
}

function attachmentTo(context: ServiceContext, Target: string, names: readonly string[]): AttachmentJson {
  if (PREDEFINED.includes(Target)) return { Target };
  const further = new Set(furtherNamesOf(context).filter((name) => !names.includes(name)));
  return { Target, Aliases: [...names, ...further] };
}

/** Returns the container's name, and the names that `links` of other services give this one. */
function furtherNamesOf({ project, name, service }: ServiceContext): string[] {
  const links = servicesOf(project.model).flatMap(([, other]) => other.links ?? []);
  const linked = links.map((link) => splitOnce(link, ':')).filter(([target]) => target === name);
  return [service.container_name, ...linked.map(([, alias]) => alias)].filter((each) => each !== undefined);
}
