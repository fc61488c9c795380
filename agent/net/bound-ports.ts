import { bindingOf, isInOwnNetwork, openSockets } from '../core/linux/net/procnet.ts';
import type { ContainerPort } from '../core/networks/node-network.ts';
import { ANY_ADDRESS, type BoundPort } from './plan/listeners.ts';

/** Returns the TCP and UDP ports among these, each with the addresses at which a container accepts the clients of published ports. */
export function boundPorts(pid: number, ports: readonly ContainerPort[]): BoundPort[] {
  return (['tcp', 'udp'] as const).flatMap((protocol) => {
    const wanted = new Set(ports.filter((each) => each.protocol === protocol).map((each) => each.targetPort));
    const sockets = Map.groupBy(wanted.size === 0 ? [] : openSockets(pid, protocol), ({ port }) => port);
    return [...wanted].map((port) => ({
      port,
      ...(protocol === 'udp' && { isUdp: true as const }),
      addresses: (sockets.get(port) ?? []).flatMap(({ address }) => reachedAs(pid, address) ?? []),
    }));
  });
}

/** Clients reach a container by IPv4, and its loopback addresses only if these are the node's. */
function reachedAs(pid: number, address: string): string | undefined {
  const binding = bindingOf(address);
  if (binding === 'all') return ANY_ADDRESS;
  return (binding === 'one' && address.includes('.')) || isInOwnNetwork(pid) ? address : undefined;
}
