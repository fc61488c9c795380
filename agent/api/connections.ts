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

/** The route for what this node's load balancing knows of a service. Workers answer it, too. */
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

/** Returns what this node's load balancing knows of the tasks of a service. */
export async function connectionsOf(
  net: Pick<NodeNetwork, 'endpointConnections'>,
  serviceId: string,
): Promise<ConnectionsView[]> {
  return (await net.endpointConnections(serviceId)).map(viewOf);
}

function viewOf({ taskId, active, open }: EndpointConnections): ConnectionsView {
  return { TaskID: taskId, Active: active, ...(open !== undefined && { Connections: open }) };
}
