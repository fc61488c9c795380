import { once } from 'node:events';
import { Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { isAlive, namespaceFile, type ProcessRef } from '../processes/process.ts';
import { inNetworkNamespace, rawSocket, SOCKET_CONSTANTS } from '../sys.ts';
import { AF_INET, AF_INET6 } from './netlink.ts';

const SOCK_STREAM = 1;
/** A local connection is accepted or refused at once, unless the server's queue is full or a firewall drops it. */
const CONNECT_MS_MAX = 3_000;

/**
 * Connects to a TCP port from inside the network namespace of a process: at its loopback addresses, then at its other ones.
 * Returns undefined if none accepts.
 */
export async function connectToOwnPort(owner: ProcessRef, port: number): Promise<Socket | undefined> {
  const namespace = namespaceFile(owner.pid, 'net');
  for (const host of inNetworkNamespace(namespace, ownAddresses)) {
    const socket = inNetworkNamespace(namespace, () => openSocket(host.includes(':') ? AF_INET6 : AF_INET));
    // The pid may belong to another process by now.
    if (isAlive(owner) && (await connects(socket, host, port))) return socket;
    socket.destroy();
  }
  return undefined;
}

function ownAddresses(): string[] {
  return Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .filter(({ scopeid }) => !scopeid)
    .sort((a, b) => Number(b.internal) - Number(a.internal))
    .map(({ address }) => address);
}

/** A socket stays in the namespace in which it was opened. Node would open its own only later, when it connects. */
function openSocket(family: number): Socket {
  const { NONBLOCK, CLOEXEC } = SOCKET_CONSTANTS;
  const fd = rawSocket.open(family, SOCK_STREAM | NONBLOCK | CLOEXEC, 0);
  const socket = new Socket({ fd, allowHalfOpen: true });
  return socket.on('error', () => socket.destroy());
}

function connects(socket: Socket, host: string, port: number): Promise<boolean> {
  socket.connect({ host, port }).setNoDelay();
  return once(socket, 'connect', { signal: AbortSignal.timeout(CONNECT_MS_MAX) }).then(
    () => true,
    () => false,
  );
}
