import {
  bindingOf,
  formatLoopbackPorts,
  LOOPBACK_PORTS_MAX,
  type LoopbackPort,
  parseLoopbackPort,
} from '#proto/types/settings/loopback-ports.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import type { ComposePort } from './model.ts';
import { defaultAddressesOf, isIsolated } from './networks.ts';
import type { ServiceContext } from './project.ts';
import { readInteger } from './values.ts';

export interface PortJson {
  readonly Name: string | undefined;
  readonly Protocol: string;
  readonly TargetPort: number | undefined;
  readonly PublishedPort: number | undefined;
  readonly PublishMode: string;
}

const PORT_MAX = 65_535;
const ALL_ADDRESSES = ['', '0.0.0.0', '::', '[::]'];
const LOOPBACK = /^(127\.|\[?::1\]?$|localhost$)/;

/** Returns the ports that are open on all addresses, in the order of `docker stack deploy`. */
export function portsOf(context: ServiceContext): PortJson[] {
  const { ports = [], network_mode: mode } = context.service;
  if (ports.length > 0 && (mode === 'host' || mode === 'none')) {
    context.warn('ports', `has no effect with \`network_mode: ${mode}\``, 'detail');
    return [];
  }
  const published = ports
    .filter((port) => isForAllAddresses(context, port))
    .flatMap((port) => portsFor(context, port));
  if (published.length > 0 && isIsolated(context))
    context.warn(
      'ports',
      'are open on all nodes, although the networks of the service are internal: remove the key to keep them closed',
    );
  // A file may publish one port twice, for IPv4 and for IPv6.
  const distinct = new Map(published.map((port) => [JSON.stringify(port), port]));
  return [...distinct.values()].sort((a, b) => (a.PublishedPort ?? 0) - (b.PublishedPort ?? 0));
}

/** Returns the address to which the file limits a port; undefined if it is open on all addresses. */
function addressOf(context: ServiceContext, { host_ip }: ComposePort): string | undefined {
  const address = host_ip ?? defaultAddressesOf(context).find((each) => !ALL_ADDRESSES.includes(each));
  return address === undefined || ALL_ADDRESSES.includes(address) ? undefined : address;
}

/** The nodes have different addresses, so a port can be limited only to a loopback address. */
function isForAllAddresses(context: ServiceContext, port: ComposePort): boolean {
  const address = addressOf(context, port);
  if (address === undefined || LOOPBACK.test(address)) return address === undefined;
  const { published, target, protocol = 'tcp' } = port;
  const open = `${published ? `${published}:` : ''}${target}${protocol === 'tcp' ? '' : `/${protocol}`}`;
  const isOfNetwork = defaultAddressesOf(context).some((each) => !ALL_ADDRESSES.includes(each));
  const prefix = isOfNetwork ? `0.0.0.0:${published ? '' : ':'}` : '';
  context.refuse(
    'ports',
    `a service cannot publish a port on ${address} alone. To open it on all addresses of the nodes, write "${prefix}${open}"`,
  );
  return false;
}

/** Returns the label with the ports of loopback addresses, if the service has some. */
export function loopbackLabelOf(context: ServiceContext): LabelMap {
  const { ports = [], network_mode: mode } = context.service;
  if (mode === 'host' || mode === 'none') return {};
  const all = ports.flatMap((port) => loopbackPortsFor(context, port));
  const distinct = [...new Map(all.map((port) => [bindingOf(port), port])).values()];
  if (distinct.length === 0) return {};
  if (isIsolated(context)) {
    context.warn(
      'ports',
      'those of loopback addresses are not published, because the networks of the service are internal',
      'note',
    );
    return {};
  }
  if (distinct.length > LOOPBACK_PORTS_MAX)
    context.warn(
      'ports',
      `only the first ${LOOPBACK_PORTS_MAX} of the ${distinct.length} ports of loopback addresses are published: list fewer, or publish them on all addresses`,
      'broken',
    );
  return {
    [SERVICE_SETTINGS.loopbackPorts.label]: formatLoopbackPorts(distinct.slice(0, LOOPBACK_PORTS_MAX)),
  };
}

function loopbackPortsFor(context: ServiceContext, port: ComposePort): LoopbackPort[] {
  const address = addressOf(context, port);
  if (address === undefined || !LOOPBACK.test(address)) return [];
  const host = address.replace('localhost', '127.0.0.1').replace(/^::1$/, '[::1]');
  return portsFor(context, port).flatMap(({ PublishedPort, TargetPort, Protocol, PublishMode }) => {
    const text = `${host}:${PublishedPort ?? ''}:${TargetPort}/${Protocol}`;
    const parsed = parseLoopbackPort(PublishMode === 'host' ? `${text}/host` : text);
    if (parsed === undefined)
      context.warn(
        'ports',
        `${text} is not published: expected a loopback address other than 127.0.0.11 and two port numbers, such as "127.0.0.1:8080:${TargetPort}"`,
        'broken',
      );
    return parsed ?? [];
  });
}

function portsFor(context: ServiceContext, port: ComposePort): PortJson[] {
  const TargetPort = readInteger(context, 'ports.target', port.target);
  return publishedPortsOf(context, port).map((PublishedPort) => ({
    Name: port.name,
    Protocol: port.protocol?.toLowerCase() ?? 'tcp',
    TargetPort,
    PublishedPort,
    PublishMode: port.mode ?? 'ingress',
  }));
}

/** As with `docker stack deploy`, every port of a range leads to the target. Undefined lets the managers choose. */
function publishedPortsOf({ refuse }: ServiceContext, { published }: ComposePort): (number | undefined)[] {
  if (!published || published === '0') return [undefined];
  const [, from, to = from] = /^(\d+)(?:-(\d+))?$/.exec(published) ?? [];
  const [first, last] = [Number(from), Number(to)];
  if (first >= 1 && first <= last && last <= PORT_MAX)
    return Array.from({ length: last - first + 1 }, (_item, index) => first + index);
  refuse(
    'ports.published',
    `expected a port or a range from 1 to ${PORT_MAX}, found ${JSON.stringify(published)}`,
  );
  return [];
}
