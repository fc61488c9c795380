import { ShoalError } from '#proto/base/errors.ts';
import { formatAddress, isIpv6, parseAddress, parseAddress6 } from '#proto/base/ip.ts';
import type { NetworkState } from '#proto/types/assignments.ts';
import type { LocalNetwork, PortBinding, SandboxRequest } from '../../core/networks/node-network.ts';
import { UNSPECIFIED_IPV6 } from './ipv6.ts';
import { ingressPortsOf } from './published/ingress.ts';
import { exitLocals, isUnspecifiedAddress, publishedAddress6 } from './sandbox.ts';
import type { AttachmentRecord, SandboxRecord } from './sandbox-record.ts';

/** The state on which the assignment of ports depends. */
export interface PortFacts {
  readonly cluster?: NetworkState;
  readonly sandboxes: ReadonlyMap<string, SandboxRecord>;
  readonly locals: ReadonlyMap<string, LocalNetwork>;
  /** Whether a process of the node uses a port that is to be published; see `conflictsWithSocket`. */
  readonly isForeign: (port: PortBinding) => boolean;
  /** Whether IPv6 clients can reach containers that only have IPv4. */
  readonly translates: boolean;
  /** The node's IPv4 and IPv6 addresses. */
  readonly addresses: readonly string[];
  readonly addresses6: readonly string[];
  /** First and last of the host ports that are assigned if a request names none. */
  readonly dynamicPorts: readonly [number, number];
  /** The port that was assigned last. The search continues after it, so that released ports are reused late. */
  readonly lastPort: number;
}

/**
 * Assigns host ports to a container. A port without a host address is published for IPv4, and at the same host port for IPv6
 * if the container has IPv6 or the node translates it. Errors have Docker's texts.
 */
export function choosePorts(
  request: SandboxRequest,
  attachments: readonly AttachmentRecord[],
  facts: PortFacts,
): PortBinding[] {
  const exits = exitLocals(facts.locals, attachments);
  const otherwise = (exits.ipv4 ?? exits.ipv6)?.hostIp ?? '';
  const isRouted = exits.ipv4?.gatewayMode === 'routed';
  const hasIpv6 = publishedAddress6(facts.locals, attachments) !== undefined;
  const choice = new PortChoice(facts, {
    withIpv4: !hasIpv6 || request.mesh || attachments.some((on) => !on.withoutIpv4),
    withIpv6: hasIpv6 || (facts.translates && !isRouted),
    isRouted: (hostIp) => (isIpv6(hostIp) ? exits.ipv6?.gatewayMode6 === 'routed' : isRouted),
  });
  for (const wanted of request.ports) {
    const problem = choice.add(wanted, wanted.hostIp || otherwise);
    if (problem !== undefined) throw cannotPublish(request, problem);
  }
  return choice.chosen;
}

interface Problem {
  readonly code: 'CONFLICT' | 'INVALID_ARGUMENT';
  readonly text: string;
}

/** How clients of each family reach the container. */
interface Reach {
  readonly withIpv4: boolean;
  readonly withIpv6: boolean;
  /** Whether clients of this address's family connect to the container's own address, so that no host port is needed. */
  readonly isRouted: (hostIp: string) => boolean;
}

class PortChoice {
  readonly chosen: PortBinding[] = [];
  readonly #facts: PortFacts;
  readonly #reach: Reach;

  constructor(facts: PortFacts, reach: Reach) {
    this.#facts = facts;
    this.#reach = reach;
  }

  /** Assigns one port. Returns the problem if it is not available. */
  add(wanted: PortBinding, requestedIp: string): Problem | undefined {
    const { hostPortMax = wanted.hostPort, ...port } = wanted;
    const hostIps = hostIpsOf(requestedIp, this.#reach);
    const at = (hostPort: number): PortBinding[] =>
      hostIps.map((hostIp) => ({ ...port, hostIp, hostPort: this.#reach.isRouted(hostIp) ? 0 : hostPort }));
    const bindings =
      port.hostPort === 0 ? this.#dynamic(at) : this.#firstFree(at, port.hostPort, hostPortMax);
    const problem = this.#problem(bindings);
    this.chosen.push(...bindings);
    return problem;
  }

  /**
   * Returns the bindings for the first available port of a range. If no port is available, returns those for the first port,
   * so that the caller reports its conflict.
   */
  #firstFree(at: (hostPort: number) => PortBinding[], first: number, last: number): PortBinding[] {
    for (let hostPort = first; hostPort <= last; hostPort++)
      if (this.#problem(at(hostPort)) === undefined) return at(hostPort);
    return at(first);
  }

  #dynamic(at: (hostPort: number) => PortBinding[]): PortBinding[] {
    const { dynamicPorts, lastPort } = this.#facts;
    const [first, last] = dynamicPorts;
    const count = last - first + 1;
    const start = Math.max(lastPort, ...this.chosen.map((port) => port.hostPort)) + 1 - first;
    for (let i = 0; i < count; i++) {
      const bindings = at(first + ((Math.max(0, start) + i) % count));
      if (this.#problem(bindings) === undefined) return bindings;
    }
    throw new ShoalError('RESOURCE_EXHAUSTED', 'all ports are allocated');
  }

  #problem(bindings: readonly PortBinding[]): Problem | undefined {
    for (const port of bindings) {
      const problem = this.#unbindable(port);
      if (problem !== undefined) return problem;
    }
    return undefined;
  }

  #unbindable(port: PortBinding): Problem | undefined {
    const ip = port.hostIp === '' ? '0.0.0.0' : port.hostIp;
    const written = `${isIpv6(ip) ? `[${ip}]` : ip}:${port.hostPort}`;
    if (isIpv6(ip) && !this.#reach.withIpv6) return { code: 'INVALID_ARGUMENT', text: onlyIpv4(written) };
    if (!isIpv6(ip) && !this.#reach.withIpv4) return { code: 'INVALID_ARGUMENT', text: onlyIpv6(written) };
    if (this.#reach.isRouted(ip)) return undefined;
    const bound = `failed to bind host port for ${written}:${port.containerPort}/${port.protocol}`;
    if (!this.#isOfThisNode(ip))
      return { code: 'INVALID_ARGUMENT', text: `${bound}: cannot assign requested address` };
    if (port.protocol === 'tcp' && ingressPortsOf(this.#facts.cluster).includes(port.hostPort)) {
      const reason = 'port is already allocated: this node serves HTTP routes there (shoal route ls)';
      return { code: 'CONFLICT', text: `Bind for ${ip}:${port.hostPort} failed: ${reason}` };
    }
    if (this.#isPublished(port))
      return { code: 'CONFLICT', text: `Bind for ${ip}:${port.hostPort} failed: port is already allocated` };
    if (this.#facts.isForeign(port)) return { code: 'CONFLICT', text: `${bound}: address already in use` };
    return undefined;
  }

  #isOfThisNode(ip: string): boolean {
    const { addresses, addresses6 } = this.#facts;
    if (isUnspecifiedAddress(ip)) return true;
    if (isIpv6(ip)) return parseAddress6(ip) !== undefined && (ip === '::1' || addresses6.includes(ip));
    return parseAddress(ip) !== undefined && (ip.startsWith('127.') || addresses.includes(ip));
  }

  /** Whether a container of this node or a service of the cluster publishes the port. */
  #isPublished(port: PortBinding): boolean {
    const others = [...this.#facts.sandboxes.values()].flatMap((sandbox) => sandbox.ports);
    if ([...others, ...this.chosen].some((other) => meets(port, other))) return true;
    for (const service of this.#facts.cluster?.services.values() ?? []) {
      for (const published of service.endpoint.ports) {
        const same = published.protocol === port.protocol && published.publishedPort === port.hostPort;
        if (same && published.publishMode === 'ingress') return true;
      }
    }
    return false;
  }
}

/** Returns the host addresses of a request in the form in which they are stored. */
function hostIpsOf(requestedIp: string, { withIpv4, withIpv6 }: Reach): string[] {
  if (requestedIp === '') return [...(withIpv4 ? [''] : []), ...(withIpv6 ? [UNSPECIFIED_IPV6] : [])];
  if (requestedIp === '0.0.0.0') return [''];
  const number = isIpv6(requestedIp) ? parseAddress6(requestedIp) : undefined;
  return [number === undefined ? requestedIp : formatAddress(number)];
}

function onlyIpv4(written: string): string {
  return (
    `cannot map ${written} to an IPv4-only container: this node has no IPv6 address that others can reach, or its ` +
    'kernel cannot translate packets (CONFIG_NET_CLS_BPF). Put the container on a network with IPv6 ' +
    '(docker network create --ipv6), or publish at an IPv4 address'
  );
}

function onlyIpv6(written: string): string {
  return `cannot map ${written} to an IPv6-only container: publish at an IPv6 address, or put the container on a network with IPv4`;
}

function cannotPublish(request: SandboxRequest, problem: Problem): ShoalError {
  const endpoint = `${request.names[0] ?? request.containerId} (${request.containerId})`;
  return new ShoalError(
    problem.code,
    `driver failed programming external connectivity on endpoint ${endpoint}: ${problem.text}`,
  );
}

/** Whether two ports cannot both be published. */
export function meets(a: PortBinding, b: PortBinding): boolean {
  if (a.protocol !== b.protocol || a.hostPort !== b.hostPort) return false;
  if (isIpv6(a.hostIp) !== isIpv6(b.hostIp)) return false;
  return isUnspecifiedAddress(a.hostIp) || isUnspecifiedAddress(b.hostIp) || a.hostIp === b.hostIp;
}

/**
 * Whether a socket of the node prevents publishing a port. A socket at a loopback address other than 127.0.0.1, such as a
 * local resolver, does not conflict with a port published at every address. For IPv6, addresses are not compared: any IPv6
 * socket at the port conflicts.
 */
export function conflictsWithSocket(port: PortBinding, socket: { address: string; port: number }): boolean {
  if (socket.port !== port.hostPort) return false;
  if (isIpv6(port.hostIp)) return !socket.address.includes('.');
  if (socket.address === '0.0.0.0' || !socket.address.includes('.')) return true;
  if (isUnspecifiedAddress(port.hostIp))
    return !socket.address.startsWith('127.') || socket.address === '127.0.0.1';
  return socket.address === port.hostIp;
}
