import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { connect, isIPv6, type Socket } from 'node:net';
import { PacketSocket } from '../../linux/processes/seqpacket.ts';
import type { LogAddress, TlsFiles } from './syslog-options.ts';

/** A connection to a journal or a syslog server. */
export interface LogConnection extends Disposable {
  /** Resolves when the kernel has taken the message. Rejects if the connection is broken, or is closed meanwhile. */
  send(message: Buffer): Promise<void>;
}

const KEEP_ALIVE_MS = 30_000;

/** Connects, unless `signal` aborts first. */
export async function connectToLog(address: LogAddress, signal: AbortSignal): Promise<LogConnection> {
  switch (address.scheme) {
    case 'local':
      return await connectToLog({ ...address, scheme: 'unixgram' }, signal).catch((error: unknown) => {
        if ((error as NodeJS.ErrnoException).code !== 'EPROTOTYPE') throw error;
        return connectToLog({ ...address, scheme: 'unix' }, signal);
      });
    case 'unixgram':
      return connectionOf(new PacketSocket(address.path, 'datagram').socket);
    case 'unix':
      return await opened(connect(address.path), 'connect', signal);
    case 'tcp':
      return await opened(connect(address.port, address.host), 'connect', signal);
    case 'tcp+tls':
      return await opened(await tlsSocket(address), 'secureConnect', signal);
    case 'udp':
      return await udpConnection(address, signal);
  }
}

export function addressText(address: LogAddress): string {
  if ('path' in address) return address.path;
  return `${address.scheme}://${isIPv6(address.host) ? `[${address.host}]` : address.host}:${address.port}`;
}

async function opened(socket: Socket, event: string, signal: AbortSignal): Promise<LogConnection> {
  const connection = connectionOf(socket.setKeepAlive(true, KEEP_ALIVE_MS));
  try {
    await once(socket, event, { signal });
  } catch (error) {
    socket.destroy();
    throw error;
  }
  // Reading shows that the server has closed the connection, before a message is lost in it.
  socket.resume();
  return connection;
}

function connectionOf(socket: Socket): LogConnection {
  // The next write reports the error.
  socket.on('error', () => undefined);
  return {
    send: (message) =>
      new Promise((resolve, reject) => {
        socket.write(message, (error) => (error ? reject(socket.errored ?? error) : resolve()));
      }),
    [Symbol.dispose]: () => void socket.destroy(),
  };
}

async function tlsSocket({
  host,
  port,
  tls,
}: {
  host: string;
  port: number;
  tls: TlsFiles;
}): Promise<Socket> {
  const [ca, cert, key] = await Promise.all(
    [tls.ca, tls.cert, tls.key].map(async (path) => (path ? await readFile(path) : undefined)),
  );
  // Loaded on demand: TLS takes memory that most daemons do not need.
  const { connect: connectTls } = process.getBuiltinModule('node:tls');
  const name = /^[\d.]+$|:/.test(host) ? {} : { servername: host };
  return connectTls({ host, port, ...name, ca, cert, key, rejectUnauthorized: tls.verify });
}

async function udpConnection(
  { host, port }: { host: string; port: number },
  signal: AbortSignal,
): Promise<LogConnection> {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
  let isOpen = true;
  const close = (): void => {
    if (isOpen) socket.close();
    isOpen = false;
  };
  try {
    socket.connect(port, host);
    await once(socket, 'connect', { signal });
  } catch (error) {
    close();
    throw error;
  }
  // UDP tells of a refused message only later, and not which one it was.
  socket.on('error', () => undefined);
  return {
    send: (message) =>
      new Promise((resolve, reject) => socket.send(message, (error) => (error ? reject(error) : resolve()))),
    [Symbol.dispose]: close,
  };
}
