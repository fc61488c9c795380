import { type Route, route } from '#proto/http/router.ts';
import { json } from '#proto/http/types.ts';
import type { EndpointConnections, NodeNetwork } from '../net/node-network.ts';

/** A task in the response of GET /shoal/services/{id}/connections. */
export interface ConnectionsView {
  readonly TaskID: string;
  /** Whether the answering node sends new connections to the task. */
  readonly Active: boolean;
  /** Open TCP connections to the task through this node; absent if the node has too many to count them. */
  readonly Connections?: number;
}

/** Route that reports this node's load balancer state for a service. Also served on workers. */
export function connectionRoutes(net: Pick<NodeNetwork, 'endpointConnections'>): Route[] {
  return [
    route(
      'GET /shoal/services/{id}/connections',
      'view',
      async ({ ref }) => json(await connectionsOf(net, ref)),
      'Returns the tasks to which this node balances, with their open connections; workers answer, too.',
    ),
  ];
}

/** Returns the tasks of a service in this node's load balancer, each with its number of open connections. */
export async function connectionsOf(
  net: Pick<NodeNetwork, 'endpointConnections'>,
  serviceId: string,
): Promise<ConnectionsView[]> {
  return (await net.endpointConnections(serviceId)).map(viewOf);
}

function viewOf({ taskId, active, open }: EndpointConnections): ConnectionsView {
  return { TaskID: taskId, Active: active, ...(open !== undefined && { Connections: open }) };
}
