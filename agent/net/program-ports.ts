import type { Clock } from '#proto/base/clock.ts';
import { ConditionKind, type ConditionReporter } from '#proto/base/conditions.ts';
import type { ServiceInfo } from '#proto/types/assignments.ts';
import { bindingOf, type SocketRow } from '../core/linux/net/procnet.ts';
import type { NetMachine } from './net-machine.ts';

const CHECK_EVERY_MS = 10_000;
/** The table of sockets is long on a busy node, so up to this many ports are first tried one by one. */
const TRIED_MAX = 256;
/** The state of a UDP socket that has a peer, as that of a client has. */
const CONNECTED = 0x01;

type Protocol = 'tcp' | 'udp';

interface Modules {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly machine: Pick<NetMachine, 'canBind' | 'openSockets'>;
  readonly conditions: ConditionReporter;
}

type Publisher = Pick<ServiceInfo, 'name'> & { readonly endpoint: Pick<ServiceInfo['endpoint'], 'ports'> };

/** Reports the ingress ports that take the clients of a program of this node. They need no socket, so nothing else fails. */
export class ProgramPorts {
  readonly #modules: Modules;
  #dueMs = 0;
  /** Such as `22/tcp`. */
  #found: ReadonlySet<string> = new Set();

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  /** `own` has the TCP ports of Shoal's proxies. A port counts when two checks in a row find it: an old task may be stopping. */
  maybeCheck(services: Iterable<Publisher>, own: readonly number[]): void {
    const { clock, conditions } = this.#modules;
    if (clock.monotonicMs() < this.#dueMs) return;
    this.#dueMs = clock.monotonicMs() + CHECK_EVERY_MS;
    const publishers = [...services];
    const found = new Set<string>();
    for (const protocol of ['tcp', 'udp'] as const) {
      const names = namesByPort(publishers, protocol);
      const foreign = [...names.keys()].filter((port) => protocol === 'udp' || !own.includes(port));
      for (const port of this.#usedOf(foreign, protocol)) {
        const subject = `${port}/${protocol}`;
        found.add(subject);
        if (!this.#found.has(subject)) continue;
        conditions.set(
          ConditionKind.ProgramPortTaken,
          `service ${names.get(port)} publishes port ${subject}, so the program of this node that listens there is unreachable: publish another port, or stop the program. To find it, run "ss -l${protocol[0]}np sport = :${port}" on the node`,
          subject,
        );
      }
    }
    for (const subject of this.#found.difference(found))
      conditions.clear(ConditionKind.ProgramPortTaken, subject);
    this.#found = found;
  }

  #usedOf(ports: readonly number[], protocol: Protocol): Set<number> {
    const { machine } = this.#modules;
    if (ports.length <= TRIED_MAX && ports.every((port) => machine.canBind(protocol, '0.0.0.0', port)))
      return new Set();
    return new Set(ports).intersection(servedPortsOf(machine.openSockets(protocol)));
  }
}

/** Returns the ports of the open sockets at which other machines can reach a server. */
export function servedPortsOf(sockets: readonly SocketRow[]): Set<number> {
  const reached = sockets.filter(
    ({ address, state }) => state !== CONNECTED && bindingOf(address) !== 'loopback',
  );
  return new Set(reached.map(({ port }) => port));
}

function namesByPort(services: readonly Publisher[], wanted: Protocol): Map<number, string> {
  const names = new Map<number, string>();
  for (const { name, endpoint } of services)
    for (const { protocol, publishMode, publishedPort } of endpoint.ports)
      if (protocol === wanted && publishMode === 'ingress' && publishedPort) names.set(publishedPort, name);
  return names;
}
