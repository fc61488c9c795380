import { isIPv6 } from 'node:net';
import { ipBytes } from '#proto/base/ip.ts';
import type { ProxyVersion } from '#proto/types/assignments.ts';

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
