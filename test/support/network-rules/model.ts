import { BlockList, isIP } from 'node:net';
import { ALIASES, type Attempt, HOSTS, type Service, type World } from './world.ts';

/* What docs/concepts/isolation.md says of the rules of a service. It imports nothing of the product. */

/** One end of a connection, as a label can name it. */
interface Peer {
  readonly service?: string;
  readonly address?: string;
  readonly hostName?: string;
  readonly port: number;
}

/** A label that has no entry for a connection. */
export interface Objection {
  readonly service: string;
  readonly direction: 'to' | 'from';
  readonly isEnforced: boolean;
}

export function isAllowed(world: World, attempt: Attempt): boolean {
  return objectionsTo(world, attempt).every(({ isEnforced }) => !isEnforced);
}

/** Returns the client's objection first. */
export function objectionsTo(world: World, attempt: Attempt): Objection[] {
  const { client, server, port } = attempt;
  const find = (name: string): Service => world.services.find((each) => each.name === name) as Service;
  const objection = (service: Service, direction: 'to' | 'from', peer: Peer): Objection[] =>
    admits(service, direction, peer, attempt)
      ? []
      : [{ service: service.name, direction, isEnforced: service.enforce }];
  if ('address' in client)
    return server.kind === 'outside' ? [] : objection(find(server.service), 'from', { ...client, port });
  const own = find(client.service);
  if (server.kind === 'outside') return objection(own, 'to', { ...outsideHost(server.host), port });
  const other = find(server.service);
  if (server.kind === 'service')
    return [
      ...objection(own, 'to', { service: other.name, port }),
      ...objection(other, 'from', { service: own.name, port }),
    ];
  // At a published port, the task names the node, and counts as its own node. There its service's name counts too.
  const named = { address: world.nodes[server.node] as string, port: publishedPortOf(other, port) };
  const seen = {
    address: world.nodes[own.node] as string,
    port,
    ...(server.node === own.node && { service: own.name }),
  };
  return [...objection(own, 'to', named), ...objection(other, 'from', seen)];
}

export function publishedPortOf({ published }: Service, port: number): number {
  return published + port - 80;
}

/** Returns the address of a host, and its name if the client asks for one. */
export function outsideHost(host: string): { address: string; hostName?: string } {
  const found = HOSTS.find(({ name }) => name === (ALIASES[host] ?? host));
  return found ? { address: found.address, hostName: host } : { address: host };
}

function admits(service: Service, direction: 'to' | 'from', peer: Peer, { protocol }: Attempt): boolean {
  const { allowFrom, allowTo, enforce } = service;
  const recordsAll = !enforce && allowFrom === undefined && allowTo === undefined;
  const label = recordsAll ? 'none' : direction === 'to' ? allowTo : allowFrom;
  if (label === undefined || peer.service === service.name) return true;
  return label !== 'none' && label.split(',').some((entry) => covers(entry.trim(), peer, protocol));
}

function covers(entry: string, peer: Peer, protocol: string): boolean {
  const isBare6 = !entry.startsWith('[') && entry.split(':').length > 2;
  const withPorts = isBare6 ? null : /^\[?(.+?)\]?:(\d+)(?:-(\d+))?(?:\/(\w+))?$/.exec(entry);
  const [, name = entry, first, last = first, named = 'tcp'] = withPorts ?? [];
  if (withPorts && (named !== protocol || peer.port < Number(first) || peer.port > Number(last)))
    return false;
  const [base = '', bits] = name.split('/');
  if (isIP(base)) return peer.address !== undefined && contains(base, bits, peer.address);
  if (name.startsWith('*.')) return peer.hostName?.endsWith(name.slice(1)) === true;
  return name === (name.includes('.') ? peer.hostName : peer.service);
}

function contains(base: string, bits: string | undefined, address: string): boolean {
  if (isIP(base) !== isIP(address)) return false;
  const [family, all] = isIP(base) === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const);
  const list = new BlockList();
  list.addSubnet(base, Number(bits ?? all), family);
  return list.check(address, family);
}
