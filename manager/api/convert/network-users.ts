import { withoutPrefixLength } from '#proto/base/ip.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { nodesOnNetwork, taskCountOn } from '../../orchestrator/network-tasks.ts';
import { isRunning, nodeNameOf, taskNameOf } from '../../orchestrator/slots.ts';
import type { StoreView } from '../../store/view.ts';

/** The parts of GET /networks/{id} that describe the users of a cluster network. */
export interface NetworkUsersView {
  readonly addressCount: number;
  readonly Peers: readonly { readonly Name: string; readonly IP: string }[];
  readonly Services?: Readonly<Record<string, unknown>>;
}

/** Only `verbose` decodes the network's tasks. */
export function networkUsersView(view: StoreView, id: NetworkId, verbose: boolean): NetworkUsersView {
  const services = [...view.services.all()].filter(
    (service) =>
      vipOn(service, id) !== undefined || service.spec.task.networks?.some(({ target }) => target === id),
  );
  const vips = services.filter((service) => vipOn(service, id) !== undefined);
  const containers = [...view.attachments.all()].filter(({ networkId }) => networkId === id);
  const shown = verbose ? services.filter(({ pendingDelete }) => !pendingDelete) : [];
  return {
    addressCount: vips.length + containers.length + taskCountOn(view, id),
    Peers: [...nodesOnNetwork(view, id)].map((nodeId) => ({
      Name: nodeNameOf(view.nodes, nodeId),
      IP: view.nodes.get(nodeId)?.status.addr ?? '',
    })),
    ...(shown.length > 0 && {
      Services: Object.fromEntries(
        shown.map((service) => [service.spec.name, serviceView(view, service, id)]),
      ),
    }),
  };
}

function vipOn({ endpoint }: Service, id: NetworkId): string | undefined {
  return endpoint?.vips.find(({ networkId }) => networkId === id)?.addr;
}

/** `LocalLBIndex` is the firewall mark of a service in Docker; services have none here. */
function serviceView(view: StoreView, service: Service, id: NetworkId): unknown {
  const ports = service.endpoint?.ports ?? [];
  const tasks = view.tasks.byService(service.id).filter(isRunning);
  return {
    VIP: withoutPrefixLength(vipOn(service, id) ?? ''),
    Ports: ports.map(
      ({ targetPort, publishedPort = 0 }) => `Target: ${targetPort}, Publish: ${publishedPort}`,
    ),
    LocalLBIndex: 0,
    Tasks: tasks.flatMap((task) => taskView(view, service, task, id)),
  };
}

function taskView({ nodes }: StoreView, service: Service, task: Task, id: NetworkId): unknown[] {
  const [address] = task.networks.find(({ networkId }) => networkId === id)?.addresses ?? [];
  if (address === undefined || task.nodeId === undefined) return [];
  return [
    {
      Name: `${taskNameOf(service, task)}.${task.id}`,
      EndpointID: task.id,
      EndpointIP: withoutPrefixLength(address),
      Info: { 'Host IP': nodes.get(task.nodeId)?.status.addr ?? '' },
    },
  ];
}
