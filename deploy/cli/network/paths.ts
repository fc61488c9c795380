import { ApiError, callApi } from '#proto/api/client.ts';
import { type EndpointPath, type PathFacts, servicePaths } from '#proto/text/service-paths.ts';
import type { EngineClient } from '../engine-client.ts';
import { printJson, printTable } from '../output.ts';
import { HEADINGS, rowsOf } from '../route/text.ts';

/** Prints how requests reach a service. Throws the daemon's error if the service does not exist. */
export async function printPaths(client: EngineClient, name: string, asJson: boolean): Promise<void> {
  const paths = servicePaths(await factsOf(client, name));
  const Routes = await callApi(client, 'GET /shoal/routes', { query: { service: name } }).catch(
    undefinedIfUnknown,
  );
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
  const service = await callApi(client, 'GET /services/{id}', { id: name });
  const filters = { service: [service.ID] };
  const [tasks, nodes, networks, info, connections] = await Promise.all([
    callApi(client, 'GET /tasks', { query: { filters } }),
    callApi(client, 'GET /nodes'),
    callApi(client, 'GET /networks'),
    callApi(client, 'GET /info'),
    callApi(client, 'GET /shoal/services/{id}/connections', { id: service.ID }).catch(undefinedIfUnknown),
  ]);
  return { service, tasks, nodes, networks, answeredBy: info.Name, connections };
}

function undefinedIfUnknown(error: unknown): undefined {
  if (error instanceof ApiError && error.status === 404) return undefined;
  throw error;
}
