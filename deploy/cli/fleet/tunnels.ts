import { callApi } from '#proto/api/client.ts';
import type { WireguardView } from '#proto/api/fleet.ts';
import { messageOf, refused } from '#proto/base/errors.ts';
import type { EngineClient } from '../engine-client.ts';
import { printJson, printTable } from '../output.ts';
import { awaitNothingMissing } from '../progress/polling.ts';

/** Enough for a handshake that fails, and for the detour through a manager. */
const SETTLE_MS_MAX = 45_000;

/** Waits until WireGuard is on and the tunnels of these nodes work, by default of all. Throws with what each lacks. */
export async function awaitTunnels(client: EngineClient, ids?: readonly string[]): Promise<void> {
  await awaitNothingMissing(
    {
      activity: 'sending a packet of full size between all nodes',
      deadlineMs: SETTLE_MS_MAX,
      see: 'shoal cluster tunnels',
    },
    async (reader) => {
      const view = await callApi(reader(client), 'GET /shoal/wireguard');
      return missingFor('on', view, ids);
    },
  );
}

function missingFor(
  wanted: WireguardView['State'],
  { State, Nodes }: WireguardView,
  ids?: readonly string[],
): string[] {
  const problems = Nodes.filter(({ ID, Problem }) => Problem && (ids?.includes(ID) ?? true));
  if (problems.length > 0) return problems.map(({ Name, Problem }) => `${Name}: ${Problem}`);
  return State === wanted ? [] : [`WireGuard is ${State}`];
}

/** `shoal cluster encrypt`. */
export async function encrypt(
  client: EngineClient,
  { off, port }: { readonly off: boolean; readonly port?: number },
): Promise<void> {
  if (off) {
    await callApi(client, 'DELETE /shoal/wireguard');
    await awaitNothingMissing(
      { activity: 'switching WireGuard off', deadlineMs: SETTLE_MS_MAX, see: 'shoal cluster tunnels' },
      async (reader) => missingFor('off', await callApi(reader(client), 'GET /shoal/wireguard')),
    );
    return console.log('WireGuard is off. Nodes need UDP port 4789 and TCP port 7946 among themselves.');
  }
  await callApi(client, 'POST /shoal/wireguard', { body: port === undefined ? {} : { Port: port } });
  await awaitTunnels(client).catch((error: unknown) => {
    const rest = 'The switch goes on by itself when that is solved; "shoal cluster encrypt --off" undoes it.';
    throw refused(`${messageOf(error)}\n${rest}`, { cause: error });
  });
  await showTunnels(client, false);
}

/** `shoal network rotate-keys`. */
export async function rotateKeys(client: EngineClient, network: string): Promise<void> {
  const { Id } = await callApi(client, 'POST /networks/{id}/rotate-keys', { id: network });
  await awaitTunnels(client).catch((error: unknown) => {
    const rest = 'Traffic between nodes may be cut. The rotation goes on by itself when that is solved.';
    throw refused(`${messageOf(error)}\n${rest}`, { cause: error });
  });
  console.log(Id);
}

/**
 * Turns WireGuard on in a cluster that was just created. If that fails, the node leaves the cluster again, because nodes that
 * joined it would send in clear text.
 */
export async function encryptNewCluster(client: EngineClient, port: number): Promise<void> {
  try {
    await callApi(client, 'POST /shoal/wireguard', { body: { Port: port } });
    await awaitTunnels(client);
  } catch (cause) {
    const outcome = await callApi(client, 'POST /swarm/leave', { query: { force: true } }).then(
      () => 'No cluster was created. Solve that and repeat the command, or add --no-encrypt.',
      () => 'The cluster exists without encryption: run "shoal cluster encrypt" before a node joins.',
    );
    throw refused(`cannot turn WireGuard on: ${messageOf(cause)}\n${outcome}`, { cause });
  }
}

/** `shoal cluster tunnels`. */
export async function showTunnels(client: EngineClient, asJson: boolean): Promise<void> {
  const view = await callApi(client, 'GET /shoal/wireguard');
  const { State, Port, Nodes } = view;
  if (Nodes.some(({ Problem }) => Problem)) process.exitCode = 1;
  if (asJson) return printJson(view);
  if (State === 'off') return console.log('WireGuard is off: "shoal cluster encrypt" turns it on.');
  console.log(`WireGuard is ${State}, on UDP port ${Port}.\n`);
  printTable(
    ['NODE', 'PROGRAM', 'THROUGH A MANAGER', 'PROBLEM'],
    Nodes.map(({ Name, Program = '', Relayed, Problem = '' }) => [
      Name,
      Program,
      Relayed.join(', '),
      Problem,
    ]),
  );
  const slow = Nodes.filter(({ Program }) => Program === 'wireguard-go').map(({ Name }) => Name);
  if (slow.length > 0)
    console.error(`Warning: the kernel has no WireGuard on ${slow.join(', ')}, and wireguard-go is slow.`);
}
