import { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import { invalid } from '#proto/base/errors.ts';
import { clientFor, collectValues, parseKeyValues, runForEachName } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { rotateKeys } from '../fleet/tunnels.ts';
import { addList, compareNames, type ListOpts, printList } from '../list.ts';
import { printJson, printTable } from '../output.ts';
import { HEADINGS, rowsOf } from '../route/text.ts';
import { addRuleCommands } from './rules.ts';
import type { EndpointPath, PathFacts } from './service-paths.ts';
import { servicePaths } from './service-paths.ts';

/** `shoal network …`. */
export function networkCommand(): Command {
  const network = new Command('network');
  network
    .command('create <name>')
    .description('Create a network')
    .option('-d, --driver <driver>', 'overlay or bridge', 'bridge')
    .option('--subnet <cidr>', 'addresses of the network', collectValues, [])
    .option('--attachable', 'containers outside services may join', false)
    .option('--internal', 'no way out', false)
    .option('--label <key=value>', 'label', collectValues, [])
    .action(async (name: string, opts: CreateOpts, command: Command) => {
      const body = {
        Name: name,
        Driver: opts.driver,
        Attachable: opts.attachable,
        Internal: opts.internal,
        Labels: parseKeyValues(opts.label),
        IPAM: { Config: opts.subnet.map((Subnet) => ({ Subnet })) },
      };
      console.log((await callApi(clientFor(command), 'POST /networks/create', { body })).Id);
    });
  addList(network, 'ls', 'ids').description('List networks').action(list);
  network
    .command('inspect [network...]')
    .description('Show networks as JSON, or how requests reach a service')
    .option('--paths <service>', 'show ports, addresses, tasks and open connections of this service')
    .option('--json', 'print --paths as JSON', false)
    .action(async (names: string[], opts: InspectOpts, command: Command) => {
      const client = clientFor(command);
      if (opts.paths !== undefined && names.length === 0) return printPaths(client, opts.paths, opts.json);
      if (opts.paths !== undefined || names.length === 0)
        throw invalid('name either networks, or one service with --paths SERVICE');
      printJson(await Promise.all(names.map((name) => callApi(client, 'GET /networks/{id}', { id: name }))));
    });
  addRuleCommands(network);
  network
    .command('rotate-keys <network>')
    .description(
      'Replace the WireGuard keys of all nodes, which protect an encrypted network; connections stay open',
    )
    .action((name: string, _opts: object, command: Command) => rotateKeys(clientFor(command), name));
  network
    .command('rm <network...>')
    .description('Remove networks')
    .action(async (names: string[], _opts: object, command: Command) => {
      await runForEachName(names, (name) =>
        callApi(clientFor(command), 'DELETE /networks/{id}', { id: name }),
      );
    });
  return network;
}

async function list(opts: ListOpts, command: Command): Promise<void> {
  const networks = await callApi(clientFor(command), 'GET /networks');
  networks.sort((a, b) => compareNames(a.Name, b.Name));
  printList(opts, networks, {
    headings: ['NETWORK ID', 'NAME', 'DRIVER', 'SCOPE'],
    row: ({ Id, Name, Driver, Scope }) => [Id.slice(0, 12), Name, Driver, Scope],
    key: ({ Id }) => Id,
  });
}

interface InspectOpts {
  readonly paths?: string;
  readonly json: boolean;
}

interface CreateOpts {
  readonly driver: string;
  readonly subnet: readonly string[];
  readonly attachable: boolean;
  readonly internal: boolean;
  readonly label: readonly string[];
}

/** Prints how requests reach a service. Throws the daemon's error if the service does not exist. */
async function printPaths(client: EngineClient, name: string, asJson: boolean): Promise<void> {
  const paths = servicePaths(await factsOf(client, name));
  const Routes = await callApi(client, 'GET /shoal/routes', { query: { service: name } });
  if (asJson) return printJson({ ...paths, Routes });
  if (Routes.length > 0) {
    printTable(HEADINGS, rowsOf(Routes, Date.now()));
    console.log('');
  }
  const { Ports, VirtualIPs, Endpoints, AnsweredBy } = paths;
  printTable(
    ['PUBLISHED PORT', 'ACCEPTED BY', 'TARGET PORT'],
    Ports.map(({ Protocol, PublishedPort, TargetPort, PublishMode }) => [
      `${PublishedPort}/${Protocol}`,
      PublishMode === 'host' ? 'nodes with a task' : 'every node',
      `${TargetPort}`,
    ]),
  );
  console.log('');
  printTable(
    ['NETWORK', 'VIRTUAL IP'],
    VirtualIPs.map(({ Network, Addr }) => [Network, Addr]),
  );
  console.log('');
  printTable(['TASK', 'NODE', 'STATE', 'ADDRESSES', 'NEW CONNECTIONS', 'OPEN'], Endpoints.map(rowOf));
  console.log(`\nOPEN counts the TCP connections to a task that pass through ${AnsweredBy}.`);
}

function rowOf({ Name, Node, State, Addresses, Active, Connections }: EndpointPath): string[] {
  const accepts = Active === undefined ? '-' : Active ? 'yes' : 'no';
  return [Name, Node, State, Addresses.join(', ') || '-', accepts, `${Connections ?? '-'}`];
}

async function factsOf(client: EngineClient, name: string): Promise<PathFacts> {
  const service = await callApi(client, 'GET /services/{id}', { id: name });
  const filters = { service: [service.ID] };
  const [tasks, nodes, networks, info, connections] = await Promise.all([
    callApi(client, 'GET /tasks', { query: { filters } }),
    callApi(client, 'GET /nodes'),
    callApi(client, 'GET /networks'),
    callApi(client, 'GET /info'),
    callApi(client, 'GET /shoal/services/{id}/connections', { id: service.ID }),
  ]);
  return { service, tasks, nodes, networks, answeredBy: info.Name, connections };
}
