import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { networkIdsOf, type PortConfig, type ServiceSpec } from '#proto/types/specs.ts';
import { routedSpecsOf } from '../../orchestrator/routes/book.ts';
import { nodeNameOf } from '../../orchestrator/slots.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import { presentSpecsOf, type SpecsDraft, type SpecsRequest } from './request.ts';

/* An ingress port is forwarded without a socket, so it would silently take the clients of a node's program, such as sshd. */

/** Returns the ingress ports of a spec, such as `22/tcp`, on which Shoal's proxies cannot be listening. */
export function newPortsOf(view: StoreView, { endpoint }: ServiceSpec): string[] {
  const wanted = namesOf(endpoint?.ports);
  const whole = wholeOf(view);
  if (wanted.length === 0) return [];
  const { httpPort, httpsPort } = swarmSettingsOf(whole.cluster?.spec);
  const known = new Set([
    ...[...whole.services.all()].flatMap((service) => namesOf(service.endpoint?.ports)),
    ...(routedSpecsOf(whole).length > 0 ? [`${httpPort}/tcp`, `${httpsPort}/tcp`] : []),
  ]);
  return wanted.filter((port) => !known.has(port));
}

function namesOf(ports: readonly PortConfig[] = []): string[] {
  return ports.flatMap(({ protocol, publishMode, publishedPort }) =>
    publishMode === 'ingress' && publishedPort ? `${publishedPort}/${protocol}` : [],
  );
}

/** Whether a service leaves the host network, also by a renaming. Its sockets look like those of a node's programs. */
function leavesHostNetwork(view: StoreView, { stack, services, inactive, settings }: SpecsRequest): boolean {
  const isOnHost = ({ task }: ServiceSpec): boolean =>
    networkIdsOf(task).some(
      (id) => (view.networks.get(id) ?? view.networks.byName(id))?.spec.driver === 'host',
    );
  return presentSpecsOf(view, stack, services)
    .filter(isOnHost)
    .some(({ name }) => {
      const next = services.find((spec) => spec.name === name);
      return next ? !isOnHost(next) : !settings.keepsOthers && !inactive?.includes(name);
    });
}

/** Refuses, for each service, the first new port on which a program of a node listens. */
export function checkNodePorts({ view, findings }: SpecsDraft, request: SpecsRequest): void {
  const { services, survey } = request;
  const used = survey?.nodes.flatMap(({ nodeId, ports = [], udpPorts = [] }) => [
    ...ports.map((port) => ({ nodeId, port, protocol: 'tcp' as const })),
    ...udpPorts.map((port) => ({ nodeId, port, protocol: 'udp' as const })),
  ]);
  if (!used?.length || leavesHostNetwork(wholeOf(view), request)) return;
  for (const spec of services) {
    const wanted = new Set(newPortsOf(view, spec));
    const taken = used.find(({ port, protocol }) => wanted.has(`${port}/${protocol}`));
    if (taken === undefined) continue;
    const node = nodeNameOf(view.nodes, taken.nodeId);
    findings.add(
      { service: spec.name, key: 'ports' },
      `port ${taken.port}/${taken.protocol} is already in use by a program on ${node}, which would become unreachable: publish another port, or stop the program. To find it, run "ss -l${taken.protocol[0]}np sport = :${taken.port}" on ${node}`,
    );
  }
}
