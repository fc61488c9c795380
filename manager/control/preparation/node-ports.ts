import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { networkIdsOf, type PortConfig, type ServiceSpec } from '#proto/types/specs.ts';
import { routedSpecsOf } from '../../orchestrator/routes/book.ts';
import { nodeNameOf } from '../../orchestrator/slots.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import type { SpecsDraft, SpecsRequest } from './request.ts';

/* An ingress port is forwarded without a socket, so it would silently take the clients of a node's program, such as sshd. */

/** Returns the TCP ingress ports of a spec on which Shoal's proxies cannot be listening. */
export function newPortsOf(view: StoreView, { endpoint }: ServiceSpec): number[] {
  const wanted = numbersOf(endpoint?.ports);
  const whole = wholeOf(view);
  if (wanted.length === 0) return [];
  const { httpPort, httpsPort } = swarmSettingsOf(whole.cluster?.spec);
  const known = new Set([
    ...[...whole.services.all()].flatMap((service) => numbersOf(service.endpoint?.ports)),
    ...(routedSpecsOf(whole).length > 0 ? [httpPort, httpsPort] : []),
  ]);
  return wanted.filter((port) => !known.has(port));
}

function numbersOf(ports: readonly PortConfig[] = []): number[] {
  return ports.flatMap(({ protocol, publishMode, publishedPort }) =>
    protocol === 'tcp' && publishMode === 'ingress' && publishedPort ? publishedPort : [],
  );
}

/** Whether a service leaves the host network, also by a renaming. Its sockets look like those of a node's programs. */
function leavesHostNetwork(view: StoreView, { stack, services, inactive, settings }: SpecsRequest): boolean {
  const isOnHost = ({ task }: ServiceSpec): boolean =>
    networkIdsOf(task).some(
      (id) => (view.networks.get(id) ?? view.networks.byName(id))?.spec.driver === 'host',
    );
  return servicesOfStack(view, stack)
    .filter(({ spec }) => isOnHost(spec))
    .some(({ spec: { name } }) => {
      const next = services.find((spec) => spec.name === name);
      return next ? !isOnHost(next) : !settings.keepsOthers && !inactive?.includes(name);
    });
}

/** Refuses, for each service, the first new port on which a program of a node listens. */
export function checkNodePorts({ view, findings }: SpecsDraft, request: SpecsRequest): void {
  const { services, survey } = request;
  const used = survey?.nodes.flatMap(({ nodeId, ports = [] }) => ports.map((port) => ({ nodeId, port })));
  if (!used?.length || leavesHostNetwork(wholeOf(view), request)) return;
  for (const spec of services) {
    const wanted = new Set(newPortsOf(view, spec));
    const taken = used.find(({ port }) => wanted.has(port));
    if (taken === undefined) continue;
    const node = nodeNameOf(view.nodes, taken.nodeId);
    findings.add(
      { service: spec.name, key: 'ports' },
      `port ${taken.port}/tcp is already in use by a program on ${node}, which would become unreachable: publish another port, or stop the program. To find it, run "ss -ltnp sport = :${taken.port}" on ${node}`,
    );
  }
}
