import { connect, type Socket } from 'node:net';
import { hash } from '../plan/names.ts';
import type { ProxiedPort } from '../plan/published/proxied.ts';
import { connectionEndOf, proxyHeader } from './header.ts';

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
