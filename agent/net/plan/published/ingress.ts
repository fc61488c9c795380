import type { NetworkState } from '#proto/types/assignments.ts';
import { meshSubnet } from '#proto/types/mesh.ts';
import type { PlanContext } from '../context.ts';
import { ROUTE_LINK_PREFIX } from '../names.ts';
import type { SandboxRecord } from '../sandbox-record.ts';

/*
 * The data plane's part in HTTP routes. HAProxy is a process of the node: it accepts clients at the ingress ports, and
 * connects to tasks at their mesh addresses. No rule depends on a route, a service or a task.
 */

/** Returns the TCP ports on which this node serves HTTP routes; none if it is no ingress node. */
export function ingressPortsOf(cluster: NetworkState | undefined): readonly number[] {
  const ingress = cluster?.self.ingress;
  return ingress === undefined ? [] : [ingress.httpPort, ingress.httpsPort];
}

/** Returns the problem if a published port takes the connections that are meant for HAProxy. */
export function ingressPortProblem(
  cluster: NetworkState | undefined,
  sandboxes: Iterable<SandboxRecord>,
): string | undefined {
  const reserved = ingressPortsOf(cluster);
  if (reserved.length === 0) return undefined;
  const takes = (protocol: string, port = 0): boolean => protocol === 'tcp' && reserved.includes(port);
  const describe = (holder: string, port = 0): string =>
    `${holder} publishes port ${port}, so HTTP routes get no connections there: stop it, or publish another port`;
  for (const { names, containerId, ports } of sandboxes) {
    const port = ports.find(({ protocol, hostPort }) => takes(protocol, hostPort));
    if (port !== undefined) return describe(`container ${names[0] ?? containerId}`, port.hostPort);
  }
  for (const { name, endpoint } of cluster?.services.values() ?? []) {
    const port = endpoint.ports.find(
      ({ publishMode, protocol, publishedPort }) =>
        publishMode === 'ingress' && takes(protocol, publishedPort),
    );
    if (port !== undefined) return describe(`service ${name}`, port.publishedPort);
  }
  return undefined;
}

/** Returns the chain that marks connections to HAProxy. Shoal's rules in other firewalls accept the mark. */
export function ingressMarkChain({ names, openIngressPorts }: PlanContext): string {
  if (openIngressPorts.length === 0) return '';
  return `
  chain ingress_in { type filter hook input priority mangle; policy accept;
    tcp dport { ${openIngressPorts.join(', ')} } ct state new ct mark set ${names.markBase}
  }`;
}

/** Returns the chain that refuses HAProxy's connections to mesh addresses of this node that no container has. */
export function ingressOutputChain(context: PlanContext): string {
  if (context.openIngressPorts.length === 0) return '';
  return `
  chain ingress_out { type filter hook output priority filter; policy accept;
    ${refuseUnassigned(context)}
  }`;
}

/**
 * Returns the rule that resets a node's connections to mesh addresses of this node that no container has, so that HAProxy
 * tries another task at once. Such packets are routed to the mesh device. Clients of published ports get no reset: their next
 * packet reaches another task.
 */
export function refuseUnassigned({ names, mesh, lacks }: PlanContext, condition = ''): string {
  if (mesh === undefined || lacks.includes('reject')) return '';
  const match = `oifgroup ${names.meshGroup} ip daddr ${meshSubnet(mesh.pool, mesh.index)} ip saddr ${mesh.pool}`;
  return `${condition} ${match} ct status & dnat == 0 meta l4proto tcp reject with tcp reset`;
}

/** Returns the rule by which containers can only answer on the links that exist for HTTP routes alone. */
export function answersOnly({ names }: PlanContext): string {
  const link = `iifgroup ${names.insideGroup} iifname "${ROUTE_LINK_PREFIX}*" meta iifkind "veth"`;
  return `${link} ct state != { established, related } drop`;
}
