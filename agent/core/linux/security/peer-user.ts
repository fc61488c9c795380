import type { Socket } from 'node:net';
import { libcFunction } from '../c-library.ts';
import { maybeReadText } from '../files/maybe-read.ts';

const getsockopt = libcFunction('int getsockopt(int, int, int, _Out_ void*, _Inout_ void*)');
const SOL_SOCKET = 1;
const SO_PEERCRED = 17;

/**
 * Returns the user of the process that has connected to a Unix socket: the name in /etc/passwd, else the number. Undefined if
 * the connection is closed.
 */
export function peerUserOf(socket: Socket): string | undefined {
  // Node has no public way to the descriptor of a socket.
  const fd = (socket as { _handle?: { readonly fd: number } | null })._handle?.fd ?? -1;
  // struct ucred: pid, uid, gid.
  const credentials = new Uint32Array(3);
  if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, credentials, Uint32Array.of(credentials.byteLength)) < 0)
    return undefined;
  const uid = String(credentials[1]);
  const accounts = (maybeReadText('/etc/passwd') ?? '').split('\n').map((line) => line.split(':'));
  return accounts.find(([, , id]) => id === uid)?.[0] ?? uid;
}
