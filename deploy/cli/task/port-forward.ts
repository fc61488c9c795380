import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import type { Command } from 'commander';
import { callApi, requestOf } from '#proto/api/client.ts';
import { invalid, refused } from '#proto/base/errors.ts';
import { splice } from '#proto/http/splice.ts';
import { clientFor } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { errorText } from '../error-text.ts';
import { printable } from '../printable.ts';
import { DONE, NO_DEADLINE, waitUntil } from '../progress/wait.ts';
import { CheckedConnections } from './checked-connections.ts';
import { type ChoiceOpts, chooseServer, nodeOption, type Server } from './choose.ts';

const LOOPBACK = '127.0.0.1';
const PORT_MAX = 65_535;
/** A manager relays no more for one user to one node. */
const CONNECTIONS_MAX = 256;
/** The default interval of traffic checks. */
const CHECK_EVERY_MS = 2_000;

interface Ports {
  readonly local: number;
  readonly remote: number;
}

/** `shoal service port-forward`. */
export function addPortForward(service: Command): void {
  service
    .command('port-forward <service[.slot]> <local:remote...>')
    .description(`Forward TCP ports of ${LOOPBACK} to a running task, on any node, until Ctrl-C`)
    .addOption(nodeOption())
    .action(async (name: string, pairs: string[], opts: ChoiceOpts, command: Command) => {
      const all = pairs.map(portsOf);
      const client = clientFor(command);
      const choose = (): Promise<Server> => chooseServer(client, name, opts);
      await choose();
      await Promise.all(all.map((ports) => serve(client, name, ports, choose)));
    });
}

function portsOf(pair: string): Ports {
  const [, local, remote] = /^(?:(\d+):)?([1-9]\d*)$/.exec(pair) ?? [];
  const ports = { local: Number(local ?? remote), remote: Number(remote) };
  if (ports.local <= PORT_MAX && ports.remote <= PORT_MAX) return ports;
  throw invalid(
    `invalid ports ${JSON.stringify(pair)}: expected LOCAL:REMOTE, such as 8080:80, with numbers up to ${PORT_MAX}`,
  );
}

/** Chooses the task for each connection, so that the forwarding outlasts an update. Does not resolve. */
async function serve(
  client: EngineClient,
  name: string,
  { local, remote }: Ports,
  choose: () => Promise<Server>,
): Promise<void> {
  const report = (error: unknown): void => console.error(printable(errorText(error), process.stderr));
  const checked = new CheckedConnections(client, name, report);
  const forward = async (socket: Socket): Promise<void> => {
    const query = { port: String(remote) };
    const { taskId, followsCheck } = await choose();
    const connection = await client.hijack(
      ...requestOf('POST /shoal/containers/{id}/connect', { id: taskId, query }),
    );
    splice(socket, connection);
    if (followsCheck) checked.add(socket, taskId);
    // The loss of the node looks like the end of the connection. Another request tells them apart.
    connection.once(
      'close',
      () => void callApi(client, 'GET /containers/{id}/json', { id: taskId }).catch(report),
    );
  };
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    socket.on('error', () => socket.destroy());
    forward(socket).catch((error: unknown) => {
      report(error);
      socket.resetAndDestroy();
    });
  });
  server.maxConnections = CONNECTIONS_MAX;
  await once(server.listen(local, LOOPBACK), 'listening').catch((cause: unknown) =>
    Promise.reject(refused(`${errorText(cause)}: choose another local port, or 0 for a free one`, { cause })),
  );
  console.log(
    `Forwarding ${LOOPBACK}:${(server.address() as AddressInfo).port} to port ${remote} of ${name}`,
  );
  const opts = { see: 'shoal ps', deadlineMs: NO_DEADLINE, pollMs: CHECK_EVERY_MS, display: false } as const;
  await waitUntil(opts, async () => {
    await checked.resetFailing();
    return server.listening ? { waiting: [] } : DONE;
  });
}
