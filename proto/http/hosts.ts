import { isAbsolute } from 'node:path';

export const USUAL_SOCKET = '/run/shoal/docker.sock';

/**
 * Returns an address as `unix:///PATH`, `tcp://HOST:PORT` or `fd://[NUMBER]`. As in Docker, an address without a
 * scheme is a TCP address; host and port default to localhost and Docker's port.
 */
export function addressOf(text: string, tls = false): string | undefined {
  const [, scheme = 'tcp', address = ''] = /^(?:([a-z]+):\/\/)?(.*)$/.exec(text.trim()) ?? [];
  if (scheme === 'unix' && (address === '' || isAbsolute(address)))
    return `unix://${address || USUAL_SOCKET}`;
  if (scheme === 'fd' && /^\d*$|^\*$/.test(address)) return `fd://${address}`;
  const tcp = scheme === 'tcp' ? tcpAddress(address, tls) : undefined;
  return tcp === undefined ? undefined : `tcp://${tcp}`;
}

/** Parses `[::]:2375`, `0.0.0.0:2375`, `:2375` or `node1`. */
function tcpAddress(text: string, tls: boolean): string | undefined {
  const [, host, port] = /^(\[[0-9a-fA-F:.%\w]+\]|[^[\]:/?#]*)(?::(\d{1,5}))?\/?$/.exec(text) ?? [];
  if (host === undefined || Number(port ?? 0) > 65_535) return undefined;
  return `${host || 'localhost'}:${port ?? (tls ? 2376 : 2375)}`;
}

/** Splits `HOST:PORT`; removes the brackets of an IPv6 address. */
export function hostAndPort(address: string): { readonly host: string; readonly port: number } {
  const colon = address.lastIndexOf(':');
  return { host: address.slice(0, colon).replace(/^\[|\]$/g, ''), port: Number(address.slice(colon + 1)) };
}
