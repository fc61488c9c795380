import type { ConnectionsView } from '#agent/api/connections.ts';
import type { RouteView } from '#manager/api/ingress/json.ts';
import { type EndpointPath, type PathFacts, servicePaths } from '#manager/dashboard/service-paths.ts';
import { pathOf } from '../context.ts';
import { ApiError, type EngineClient } from '../engine-client.ts';
import { printJson, printTable } from '../output.ts';
import { HEADINGS, rowsOf } from '../route/text.ts';

/** Prints how requests reach a service. Throws the daemon's error if the service does not exist. */
export async function printPaths(client: EngineClient, name: string, asJson: boolean): Promise<void> {
  const paths = servicePaths(await factsOf(client, name));
  const Routes = await client
    .call<RouteView[]>('GET', '/shoal/routes', { query: { service: name } })
    .catch(undefinedIfUnknown);
  if (asJson) return printJson({ ...paths, Routes });
  if (Routes?.length) {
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
  const service = await client.call<PathFacts['service']>('GET', pathOf('services', name));
  const filters = JSON.stringify({ service: [service.ID] });
  const [tasks, nodes, networks, info, connections] = await Promise.all([
    client.call<PathFacts['tasks']>('GET', '/tasks', { query: { filters } }),
    client.call<PathFacts['nodes']>('GET', '/nodes'),
    client.call<PathFacts['networks']>('GET', '/networks'),
    client.call<{ readonly Name: string }>('GET', '/info'),
    client
      .call<readonly ConnectionsView[]>('GET', `/shoal/services/${service.ID}/connections`)
      .catch(undefinedIfUnknown),
  ]);
  return { service, tasks, nodes, networks, answeredBy: info.Name, connections };
}

function undefinedIfUnknown(error: unknown): undefined {
  if (error instanceof ApiError && error.status === 404) return undefined;
  throw error;
}
