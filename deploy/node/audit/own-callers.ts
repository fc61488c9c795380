import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { peerUserOf } from '#agent/core/linux/security/peer-user.ts';
import { memoize } from '#proto/base/memoize.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import { clientAddressOf } from '#proto/http/client-address.ts';
import type { Caller } from '#proto/types/access/caller.ts';

/** Returns the caller of a request to one of the daemon's own listeners: an administrator, named as far as the listener can tell. */
export function ownCallerOf({ socket }: IncomingMessage): Caller {
  return callerAt(socket);
}

const callerAt = memoize(new WeakMap<Socket, Caller>(), (socket) => {
  const address = clientAddressOf(socket);
  return {
    ...ADMINISTRATOR,
    name: address === '' ? `unix:${peerUserOf(socket) ?? '?'}` : tcpName(socket),
    address,
  };
});

/** Only `--tlsverify` proves a name. */
function tcpName(socket: Socket | TLSSocket): string {
  const certificate =
    'authorized' in socket && socket.authorized ? socket.getPeerX509Certificate() : undefined;
  if (certificate === undefined) return 'tcp:unverified';
  return `cert:${/^CN=(.+)$/m.exec(certificate.subject)?.[1] ?? certificate.serialNumber}`;
}
