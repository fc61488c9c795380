import type { NetworkJson, ServiceJson, TaskJson } from '#proto/api/docker.ts';
import type { ConnectionsView } from '#proto/api/node.ts';

/** Engine API data about a service and its tasks, nodes and networks. */
export interface PathFacts {
  readonly service: Pick<ServiceJson, 'ID' | 'Endpoint'> & { readonly Spec: { readonly Name: string } };
  readonly tasks: readonly (Pick<TaskJson, 'ID' | 'Slot' | 'NodeID' | 'NetworksAttachments'> & {
    readonly Status: { readonly State: string };
  })[];
  readonly nodes: readonly { readonly ID: string; readonly Description: { readonly Hostname?: string } }[];
  readonly networks: readonly Pick<NetworkJson, 'Id' | 'Name'>[];
  /** Hostname of the node that answers. */
  readonly answeredBy: string;
  readonly connections: readonly ConnectionsView[];
}

/** How requests reach a service: the output of `shoal network inspect --paths SERVICE --json`. */
export interface ServicePaths {
  readonly ServiceID: string;
  readonly Name: string;
  readonly Ports: readonly {
    readonly Protocol: string;
    readonly PublishedPort: number;
    readonly TargetPort: number;
    /** `ingress`: every node accepts requests; `host`: only nodes with a task do. */
    readonly PublishMode: string;
  }[];
  readonly VirtualIPs: readonly { readonly Network: string; readonly Addr: string }[];
  readonly Endpoints: readonly EndpointPath[];
  /** The node whose connections are counted. */
  readonly AnsweredBy: string;
}

export interface EndpointPath {
  readonly TaskID: string;
  readonly Name: string;
  readonly State: string;
  readonly Node: string;
  readonly Addresses: readonly string[];
  /** Whether the answering node sends new connections to the task; absent if it does not balance to the service. */
  readonly Active?: boolean;
  readonly Connections?: number;
}

/** States of tasks that have ended, and so receive no requests. */
const ENDED = new Set(['complete', 'shutdown', 'failed', 'rejected', 'remove', 'orphaned']);

/** Combines the facts into the request paths of a service. Tasks that have ended are left out. */
export function servicePaths(facts: PathFacts): ServicePaths {
  const { service, tasks, networks, answeredBy } = facts;
  const { Ports = [], VirtualIPs = [] } = service.Endpoint ?? {};
  const networkNames = new Map(networks.map(({ Id, Name }) => [Id, Name]));
  const running = tasks.filter(({ Status }) => !ENDED.has(Status.State));
  return {
    ServiceID: service.ID,
    Name: service.Spec.Name,
    Ports: Ports.flatMap(({ PublishedPort, PublishMode = 'ingress', ...port }) =>
      PublishedPort === undefined ? [] : { ...port, PublishMode, PublishedPort },
    ),
    VirtualIPs: VirtualIPs.map(({ NetworkID, Addr }) => ({
      Network: networkNames.get(NetworkID) ?? NetworkID,
      Addr: withoutPrefix(Addr),
    })),
    Endpoints: running
      .map((task) => endpointPath(facts, task))
      .sort((a, b) => a.Name.localeCompare(b.Name, 'en', { numeric: true })),
    AnsweredBy: answeredBy,
  };
}

function endpointPath(facts: PathFacts, task: PathFacts['tasks'][number]): EndpointPath {
  const { service, nodes, connections } = facts;
  const node = nodes.find(({ ID }) => ID === task.NodeID);
  const known = connections.find(({ TaskID }) => TaskID === task.ID);
  return {
    TaskID: task.ID,
    Name: `${service.Spec.Name}.${task.Slot || task.NodeID}`,
    State: task.Status.State,
    Node: node?.Description.Hostname ?? task.NodeID ?? '-',
    Addresses: (task.NetworksAttachments ?? []).flatMap((on) => on.Addresses ?? []).map(withoutPrefix),
    ...(known !== undefined && { Active: known.Active }),
    ...(known?.Connections !== undefined && { Connections: known.Connections }),
  };
}

function withoutPrefix(cidr: string): string {
  return cidr.split('/', 1)[0] as string;
}
