import { connect, isIPv6, type Socket } from 'node:net';
import { ipBytes } from '#proto/base/ip.ts';
import type { ProxyVersion } from '#proto/types/assignments.ts';
import { hash } from '../plan/names.ts';
import type { ProxiedPort } from '../plan/published/proxied.ts';

/** Number of attempts to connect to a task before the client's connection is reset. */
const TRIES = 5;
const CONNECT_MS_MAX = 3_000;
const PORT_MAX = 65_535;

/**
 * Options of the client's and the task's socket. Idle connections stay open unless TCP keepalive, which starts after 10
 * minutes, finds the peer dead.
 */
export const SOCKET_OPTS = {
  allowHalfOpen: true,
  noDelay: true,
  keepAlive: true,
  keepAliveInitialDelay: 600_000,
} as const;

/** Connects a client to a task, which gets the header first. Resets the client if no task accepts. */
export async function relay(client: Socket, port: ProxiedPort): Promise<void> {
  const from = connectionEndOf(client.remoteAddress, client.remotePort);
  const to = connectionEndOf(client.localAddress, port.publishedPort);
  for (let attempt = 0; attempt < TRIES && !client.destroyed; attempt++) {
    const task = await connected(port.balancedAddress, choicePort(port, from.address, attempt));
    if (task === undefined) continue;
    task.write(proxyHeader(port.version, from, to));
    join(client, task);
    return;
  }
  client.resetAndDestroy();
}

let serial = 0;

/**
 * Returns the destination port for the connection to the balanced address. With client affinity, the port is a hash of the
 * client's address, the same on all nodes, and the kernel chooses the task by it. Otherwise the port changes with each
 * connection, because a single destination would exhaust the local ports.
 */
function choicePort({ clientAffinity }: ProxiedPort, client: string, attempt: number): number {
  const choice = clientAffinity ? hash(`${client} ${attempt}`) : serial++;
  return 1 + (choice % PORT_MAX);
}

function connected(host: string, port: number): Promise<Socket | undefined> {
  return new Promise((resolve) => {
    const task = connect({ host, port, ...SOCKET_OPTS });
    const fail = (): void => {
      task.destroy();
      resolve(undefined);
    };
    task.setTimeout(CONNECT_MS_MAX, fail);
    task.once('error', fail);
    task.once('connect', () => {
      task.setTimeout(0).off('error', fail);
      resolve(task);
    });
  });
}

/** Pipes two connections into each other. If one is closed or reset, so is the other. */
function join(client: Socket, task: Socket): void {
  for (const [one, other] of [
    [client, task],
    [task, client],
  ] as const) {
    one.pipe(other);
    one.on('error', () => other.resetAndDestroy());
    one.on('close', () => {
      if (!one.readableEnded) other.resetAndDestroy();
    });
  }
}

/* The header of the PROXY protocol: https://www.haproxy.org/download/3.2/doc/proxy-protocol.txt */

/** One end of a TCP connection. */
export interface End {
  /** IPv4 or IPv6; never an IPv4-mapped IPv6 address. */
  readonly address: string;
  readonly port: number;
}

/** Returns the header for a connection of a client. Both ends have addresses of the same family. */
export function proxyHeader(version: ProxyVersion, client: End, server: End): Buffer {
  return version === 'v1' ? textHeader(client, server) : binaryHeader(client, server);
}

/** Section 2.1. */
function textHeader(client: End, server: End): Buffer {
  const family = isIPv6(client.address) ? 'TCP6' : 'TCP4';
  const words = ['PROXY', family, client.address, server.address, client.port, server.port];
  return Buffer.from(`${words.join(' ')}\r\n`, 'latin1');
}

const SIGNATURE = Buffer.from('\r\n\r\n\0\r\nQUIT\n', 'latin1');
/** Version 2, command PROXY. */
const VERSION_AND_COMMAND = 0x21;
/** Address family and transport: TCP over IPv4, TCP over IPv6. */
const FAMILY = { ip: 0x11, ip6: 0x21 } as const;

/** Section 2.2. */
function binaryHeader(client: End, server: End): Buffer {
  const v6 = isIPv6(client.address);
  const ports = Buffer.alloc(4);
  ports.writeUInt16BE(client.port, 0);
  ports.writeUInt16BE(server.port, 2);
  const body = Buffer.concat([ipBytes(client.address), ipBytes(server.address), ports]);
  const start = Buffer.from([VERSION_AND_COMMAND, v6 ? FAMILY.ip6 : FAMILY.ip, 0, body.length]);
  return Buffer.concat([SIGNATURE, start, body]);
}

const MAPPED = '::ffff:';

/** Converts the address and port that a socket reports to an `End`. An IPv4-mapped address becomes plain IPv4. */
export function connectionEndOf(address = '', port = 0): End {
  const isMapped = address.startsWith(MAPPED) && address.includes('.');
  // A link-local address names its device after a percent sign.
  const [plain = ''] = (isMapped ? address.slice(MAPPED.length) : address).split('%');
  return { address: plain, port };
}
