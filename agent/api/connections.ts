import type { ConnectionsView } from '#proto/api/node.ts';
import { implement } from '#proto/api/routes.ts';
import type { Route } from '#proto/http/router.ts';
import { json } from '#proto/http/types.ts';
import type { EndpointConnections, NodeNetwork } from '../core/networks/node-network.ts';

/** Routes that report this node's load balancer state for a service, and its refusals. Also served on workers. */
export function connectionRoutes(net: Pick<NodeNetwork, 'endpointConnections' | 'refusals'>): Route[] {
  return [
    implement('GET /shoal/services/{id}/connections', async ({ ref }) =>
      json((await net.endpointConnections(ref)).map(viewOf)),
    ),
    implement('GET /shoal/refusals', () => json(net.refusals())),
  ];
}

function viewOf({ taskId, active, open }: EndpointConnections): ConnectionsView {
  return { TaskID: taskId, Active: active, ...(open !== undefined && { Connections: open }) };
}
