import type { Socket } from 'node:net';

/** Returns the client's IP address; empty for a Unix socket. A socket for both families shows IPv4 addresses with a prefix. */
export function clientAddressOf({ remoteAddress = '' }: Socket): string {
  return remoteAddress.replace(/^::ffff:(?=\d+\.)/, '');
}
