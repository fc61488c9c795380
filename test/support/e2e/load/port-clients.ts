import { createSocket, type Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { ANSWER_MS_MAX } from '../https/site.ts';

/** Sends one request. Throws unless it gets the right answer. */
export type Ask = () => Promise<void>;

/** Sends one request after the other. Answers are counted by its kind. */
export interface Client {
  readonly kind: string;
  readonly ask: Ask;
}

export const PORTS = { tcp: 8080, udp: 8053 };
/** Clients close a connection themselves long before a task that leaves stops waiting for it, as pools do. */
export const KEPT_MS_MAX = 2_000;
const DATAGRAMS_PER_PORT = 100;
/** UDP may lose a datagram, so its clients send it again, as those of DNS do. */
const REPEAT_MS = 1_000;

/** Returns the clients of one node's published ports: by a TCP connection for each request, by one for many, and by UDP. */
export function portClients(host: string, onRepeat: () => void): Client[] {
  return Array.from({ length: 4 }, () => [
    { kind: 'new', ask: byNewConnections(host, PORTS.tcp) },
    { kind: 'kept', ask: byKeptConnections(host, PORTS.tcp) },
    { kind: 'udp', ask: byDatagrams(host, PORTS.udp, onRepeat) },
  ]).flat();
}

/** Sends one request and resolves when the whole answer has arrived. */
async function exchange(socket: Socket, more: string): Promise<void> {
  const ended = Promise.withResolvers<never>();
  const fail = (error?: Error | boolean): void =>
    ended.reject(error instanceof Error ? error : new Error('closed without an answer'));
  const timer = setTimeout(() => fail(new Error(`no answer within ${ANSWER_MS_MAX} ms`)), ANSWER_MS_MAX);
  socket.on('error', fail).on('close', fail);
  try {
    socket.write(`GET / HTTP/1.1\r\nHost: load\r\n${more}\r\n`);
    for (let text = ''; !text.endsWith('answer\n');)
      text += String((await Promise.race([once(socket, 'data'), ended.promise]))[0]);
  } finally {
    clearTimeout(timer);
    socket.off('error', fail).off('close', fail);
  }
}

function opened(host: string, port: number): Socket {
  // Errors between two requests belong to no request; the next one finds the socket closed.
  return connect({ host, port, noDelay: true }).on('error', () => undefined);
}

function byNewConnections(host: string, port: number): Ask {
  return async () => {
    const socket = opened(host, port);
    await exchange(socket, 'Connection: close\r\n').finally(() => socket.destroy());
  };
}

function byKeptConnections(host: string, port: number): Ask {
  let socket: Socket | undefined;
  let untilMs = 0;
  return async () => {
    if (socket === undefined || socket.readyState === 'closed' || performance.now() > untilMs) {
      socket?.end();
      socket = opened(host, port);
      untilMs = performance.now() + KEPT_MS_MAX;
    }
    const used = socket;
    await exchange(used, '').catch((error: unknown) => {
      used.destroy();
      throw error;
    });
  };
}

function byDatagrams(host: string, port: number, onRepeat: () => void): Ask {
  let socket: UdpSocket | undefined;
  let sent = 0;
  return async () => {
    if (sent++ % DATAGRAMS_PER_PORT === 0) {
      socket?.close();
      socket = createSocket('udp4');
    }
    const used = socket as UdpSocket;
    const text = `request ${sent}`;
    used.send(text, port, host);
    const repeating = setInterval(() => {
      onRepeat();
      used.send(text, port, host);
    }, REPEAT_MS);
    const signal = AbortSignal.timeout(ANSWER_MS_MAX);
    try {
      while (String((await once(used, 'message', { signal }))[0]) !== text);
    } finally {
      clearInterval(repeating);
    }
  };
}
