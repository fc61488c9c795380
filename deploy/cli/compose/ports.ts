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

/** Returns the published ports in the order of `docker stack deploy`. */
export function portsOf(context: ServiceContext): PortJson[] {
  const { ports = [], network_mode: mode } = context.service;
  if (ports.length > 0 && (mode === 'host' || mode === 'none')) {
    context.warn('ports', `has no effect with \`network_mode: ${mode}\``);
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

/** A service's port is open on all addresses of the nodes, so one that the file limits to an address is never published. */
function isForAllAddresses(context: ServiceContext, port: ComposePort): boolean {
  const { name, warn, refuse } = context;
  const ofNetwork = defaultAddressesOf(context).find((each) => !ALL_ADDRESSES.includes(each));
  const { host_ip: address = ofNetwork ?? '', published, target, protocol = 'tcp' } = port;
  if (ALL_ADDRESSES.includes(address)) return true;
  const open = `${published ? `${published}:` : ''}${target}${protocol === 'tcp' ? '' : `/${protocol}`}`;
  const reason = `a service cannot publish a port on ${address} alone`;
  const prefix = ofNetwork === undefined ? '' : `0.0.0.0:${published ? '' : ':'}`;
  const wayOut = `To open it on all addresses of the nodes, write "${prefix}${open}"`;
  if (LOOPBACK.test(address))
    warn(
      'ports',
      `${open} is not published: ${reason}. Other services reach it as ${name}:${target}. ${wayOut}`,
    );
  else refuse('ports', `${reason}. ${wayOut}`);
  return false;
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
