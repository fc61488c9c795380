import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, isIPv4, isIPv6 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { invalid, ShoalError } from '#proto/base/errors.ts';

/** Port of a manager's control service, as in Swarm. Raft uses the next port. */
const CONTROL_PORT = 2377;
/** Port on which every node serves image content and logs. Swarm uses it for gossip, so firewalls already allow it. */
export const PEER_PORT = 7946;

const PORT_MAX = 65_535;
const ANYWHERE = '0.0.0.0';

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

export function formatHostPort({ host, port }: HostPort): string {
  return `${host}:${port}`;
}

/** Parses `host:port`. INVALID_ARGUMENT in Docker's words. */
export function hostPortOf(text: string): HostPort {
  const [host, port] = splitPort(text);
  if (host === '' || port === undefined)
    throw invalid(`could not parse local address ${JSON.stringify(text)}`);
  return { host, port };
}

/** Splits `host`, `host:port`, `[IPv6]:port` or an IPv6 address. */
function splitPort(text: string): [host: string, port: number | undefined] {
  if (isIPv6(text)) return [text, undefined];
  const [, bracketed, plain, port] = /^(?:\[(.*)\]|([^[\]]*?))(?::(\d{1,5}))?$/.exec(text) ?? [];
  return [bracketed ?? plain ?? text, port === undefined ? undefined : Number(port)];
}

/** Returns the address of a manager to join: `host[:port]`, with Swarm's port by default. INVALID_ARGUMENT. */
export function managerAddress(text: string): string {
  const [host, port = CONTROL_PORT] = splitPort(text.trim());
  if (!/^[\w.:%-]+$/.test(host) || (host.includes(':') && !isIPv6(host)) || port < 1 || port > PORT_MAX)
    throw invalid(
      `invalid address of a manager: ${JSON.stringify(text)}: expected HOST[:PORT], as in 10.0.0.1:2377`,
    );
  return formatHostPort({ host: isIPv6(host) ? `[${host}]` : host, port });
}

/** Returns the address to listen on, from an address or interface name with or without a port. */
export function listenAddress(requested: string): HostPort {
  const [name, port = CONTROL_PORT] = splitPort(requested === '' ? ANYWHERE : requested);
  if (port > PORT_MAX) throw invalid(`invalid --listen-addr: ${requested}: ports end at ${PORT_MAX}`);
  return { host: name === ANYWHERE ? name : ownAddressOf(name, '--listen-addr'), port };
}

/** Returns the address like `addressOf`; it must belong to this machine. */
export function ownAddressOf(name: string, flag: string): string {
  const address = addressOf(name, flag);
  const own = Object.values(networkInterfaces()).flatMap((infos) =>
    (infos ?? []).map((info) => info.address),
  );
  if (own.includes(address) || address.startsWith('127.')) return address;
  throw invalid(
    `invalid ${flag}: ${address} is not an address of this machine, which has ${own.filter((ip) => isIPv4(ip)).join(', ')}`,
  );
}

/**
 * Returns the address to advertise: the requested one, else the listen address, else that of the default route's interface,
 * else the machine's only address. Addresses in `ignored` (of Shoal's own devices) do not count. Throws INVALID_ARGUMENT
 * with Docker's message if several remain.
 */
export function advertiseAddress(
  requested: string,
  listen: HostPort,
  ignored: ReadonlySet<string> = new Set(),
): HostPort {
  if (requested !== '') {
    const [name, port = listen.port] = splitPort(requested);
    if (port > PORT_MAX) throw invalid(`invalid --advertise-addr: ${requested}: ports end at ${PORT_MAX}`);
    return { host: addressOf(name, '--advertise-addr'), port };
  }
  const host = listen.host === ANYWHERE ? onlyAddress(ignored) : listen.host;
  return { host, port: listen.port };
}

/**
 * Returns this machine's source address towards the first of the `managers` that it has a route to, because the cluster is
 * on that network. Loopback and `ignored` addresses are skipped. Undefined if `listen` names a specific address.
 */
export async function addressTowards(
  managers: readonly string[],
  listen: HostPort,
  ignored: ReadonlySet<string>,
): Promise<string | undefined> {
  if (listen.host !== ANYWHERE) return undefined;
  const sources = await Promise.all(managers.map((manager) => sourceAddress(hostPortOf(manager))));
  return sources.find((source) => source !== undefined && !source.startsWith('127.') && !ignored.has(source));
}

/**
 * Returns the source address of packets to a host, by connecting a UDP socket, which sends nothing. Undefined if the host
 * has no route or no IPv4 address; the join reports that later.
 */
async function sourceAddress({ host, port }: HostPort): Promise<string | undefined> {
  await using socket = createSocket('udp4');
  socket.connect(port, host);
  return await once(socket, 'connect').then(
    () => socket.address().address,
    () => undefined,
  );
}

/** Returns an IPv4 address, or the only address of an interface. */
function addressOf(name: string, flag: string): string {
  if (isIPv4(name)) return unspecified(name, flag);
  if (isIPv6(name))
    throw new ShoalError(
      'NOT_IMPLEMENTED',
      `invalid ${flag}: ${name}: IPv6 between nodes is not supported yet: name an IPv4 address or an interface`,
    );
  const [first, second] = addressesOn(name);
  if (first === undefined) {
    throw invalid(
      `invalid ${flag}: ${JSON.stringify(name)} is neither an IPv4 address nor an interface with one; this machine has ${interfacesWithAddress()}`,
    );
  }
  if (second !== undefined) {
    throw invalid(
      `interface ${name} has more than one IPv4 address (${first} and ${second}): name one with ${flag}`,
    );
  }
  return first;
}

function interfacesWithAddress(): string {
  return Object.keys(networkInterfaces())
    .filter((name) => addressesOn(name).length > 0)
    .join(', ');
}

function unspecified(address: string, flag: string): string {
  if (address !== '0.0.0.0') return address;
  throw invalid(
    `invalid ${flag}: ${address} is not reachable from other nodes: a non-zero IP address is expected`,
  );
}

function addressesOn(name: string): string[] {
  return (networkInterfaces()[name] ?? [])
    .filter(({ family }) => family === 'IPv4')
    .map(({ address }) => address);
}

/** Returns the address of the interface with the default route, else the only address. */
function onlyAddress(ignored: ReadonlySet<string>): string {
  const route = defaultRouteInterface();
  const isOfMachine = (address: string): boolean => !ignored.has(address);
  const preferred = route === undefined ? [] : addressesOn(route).filter(isOfMachine);
  if (preferred.length === 1) return preferred[0] as string;
  const all = Object.entries(networkInterfaces()).flatMap(([name, addresses]) =>
    (addresses ?? [])
      .filter(({ family, internal, address }) => family === 'IPv4' && !internal && isOfMachine(address))
      .map(({ address }) => ({ name, address })),
  );
  const [first, second] = all;
  if (first === undefined) {
    throw invalid('could not find the system’s IP address - specify one with --advertise-addr');
  }
  if (second === undefined) return first.address;
  throw invalid(
    `could not choose an IP address to advertise since this system has multiple addresses on different interfaces (${first.address} on ${first.name} and ${second.address} on ${second.name}) - specify one with --advertise-addr`,
  );
}

function defaultRouteInterface(): string | undefined {
  const lines = readFileSync('/proc/net/route', 'utf8').split('\n').slice(1);
  return lines.map((line) => line.split('\t')).find(([, destination]) => destination === '00000000')?.[0];
}

/** Returns the machine's IPv4 addresses except loopback: packets from them come from this node itself. */
export function ownAddresses(): string[] {
  return [...interfaceAddresses().values()].flat();
}

/** Returns the machine's IPv4 addresses except loopback, by interface. */
export function interfaceAddresses(): ReadonlyMap<string, readonly string[]> {
  const found = Object.entries(networkInterfaces()).map(([name, addresses = []]) => {
    const usable = addresses.filter(({ family, internal }) => family === 'IPv4' && !internal);
    return [name, usable.map(({ address }) => address)] as const;
  });
  return new Map(found);
}

/** Returns the preferred port if it is free, else another free one. */
export async function freePort(host: string, preferred: number): Promise<number> {
  return (await tryListen(host, preferred)) ?? ((await tryListen(host, 0)) as number);
}

function tryListen(host: string, port: number): Promise<number | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(undefined));
    server.listen(port, host, () => {
      const address = server.address();
      server.close(() => resolve(typeof address === 'object' && address !== null ? address.port : undefined));
    });
  });
}
