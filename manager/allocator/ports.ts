import { invalid } from '#proto/base/errors.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { settingsOf, swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { PortConfig } from '#proto/types/specs.ts';
import { type StoreView, wholeOf } from '../store/view.ts';

/** Range of automatically published ports, the same as in Swarm. */
export const DYNAMIC_PORTS = { first: 30_000, last: 32_767 };
const { first: PORT_MIN, last: PORT_MAX } = DYNAMIC_PORTS;

/**
 * Throws INVALID_ARGUMENT, with Swarm's message, if another service already publishes one of the ports. An ingress port
 * belongs to one service on all nodes. Several services may publish the same host port; the scheduler places them on
 * different nodes.
 */
export function checkPublishedPorts(
  view: StoreView,
  ports: readonly PortConfig[],
  serviceId?: ServiceId,
): void {
  const forUsers = portsForUsers(view);
  const taken = ports.find(
    ({ protocol, publishedPort = 0 }) => protocol === 'tcp' && forUsers.includes(publishedPort),
  );
  if (taken !== undefined)
    throw invalid(
      `port '${taken.publishedPort}' is already in use by the managers, for users: publish another`,
    );
  const book = new PortBook();
  for (const service of view.services.all()) {
    if (service.pendingDelete) continue;
    book.record(service, service.spec.endpoint?.ports ?? []);
    book.record(service, service.endpoint?.ports ?? []);
  }
  const message = book.conflict(ports, serviceId);
  if (message !== undefined) throw invalid(message);
}

/** The published ports of all services, as allocated, except those of the `released` ones. */
export function readPorts(view: StoreView, released: ReadonlySet<ServiceId> = new Set()): PortBook {
  const { httpPort, httpsPort } = swarmSettingsOf(view.cluster?.spec);
  const loopback = [...view.services.all()].flatMap(({ spec }) => settingsOf(spec).loopbackPorts ?? []);
  const reserved = [
    httpPort,
    httpsPort,
    ...portsForUsers(view),
    ...loopback.map((port) => port.publishedPort),
  ];
  const book = new PortBook(reserved);
  for (const service of view.services.all())
    if (!released.has(service.id)) book.record(service, service.endpoint?.ports ?? []);
  return book;
}

/** A service that published the managers' HTTPS port would take it away from them. */
function portsForUsers(view: StoreView): number[] {
  return [...wholeOf(view).accessPorts.all()].flatMap(({ isEnabled, port }) => (isEnabled ? [port] : []));
}

interface Holder {
  readonly service: Pick<Service, 'id' | 'spec'>;
  readonly mode: PortConfig['publishMode'];
}

export class PortBook {
  readonly #holders = new Map<string, Holder[]>();
  readonly #reserved: readonly number[];

  /** The `reserved` numbers are never chosen automatically. */
  constructor(reserved: readonly number[] = []) {
    this.#reserved = reserved;
  }

  record(service: Holder['service'], ports: readonly PortConfig[]): void {
    for (const port of ports) {
      if (!port.publishedPort) continue;
      const key = keyOf(port, port.publishedPort);
      const holder = { service, mode: port.publishMode };
      this.#holders.set(key, [...(this.#holders.get(key) ?? []), holder]);
    }
  }

  /** The error, in Swarm's words, if a service cannot publish these ports; undefined if it can. */
  conflict(ports: readonly PortConfig[], serviceId?: ServiceId): string | undefined {
    for (const port of ports) {
      const holder = port.publishedPort && this.holderAgainst(port, port.publishedPort, serviceId);
      if (!holder) continue;
      const { id, spec } = holder.service;
      const kind = holder.mode === 'ingress' ? 'an ingress port' : 'a host-published port';
      return `port '${port.publishedPort}' is already in use by service '${spec.name}' (${id}) as ${kind}`;
    }
    return undefined;
  }

  isFree(port: PortConfig, publishedPort: number, serviceId: ServiceId): boolean {
    return (
      !this.#reserved.includes(publishedPort) &&
      this.holderAgainst(port, publishedPort, serviceId) === undefined
    );
  }

  /** Returns another service's conflicting use of the port. Host ports may be shared: their tasks get different nodes. */
  holderAgainst(port: PortConfig, publishedPort: number, serviceId?: ServiceId): Holder | undefined {
    return this.#holders
      .get(keyOf(port, publishedPort))
      ?.find(
        ({ service, mode }) =>
          service.id !== serviceId && (mode === 'ingress' || port.publishMode === 'ingress'),
      );
  }
}

/**
 * Returns the ports of a service with a published port number for each ingress port: the requested number, else the number
 * allocated before, else the lowest free number. Returns an error text if a port is in use or no number is free.
 */
export function choosePorts(book: PortBook, service: Service): readonly PortConfig[] | string {
  const requestedPorts = service.spec.endpoint?.ports ?? [];
  const conflict = book.conflict(requestedPorts, service.id);
  if (conflict !== undefined) return conflict;
  const previousPorts = [...(service.endpoint?.ports ?? [])];
  const own = new Set(requestedPorts.map((port) => keyOf(port, port.publishedPort ?? 0)));
  const isFree = (port: PortConfig, number: number): boolean =>
    !own.has(keyOf(port, number)) && book.isFree(port, number, service.id);
  const chosen: PortConfig[] = [];
  for (const port of requestedPorts) {
    if (port.publishMode === 'host' || port.publishedPort) {
      chosen.push(port);
      continue;
    }
    const publishedPort = takeEarlier(previousPorts, port, isFree) ?? freePort(port, isFree);
    if (publishedPort === undefined)
      return `no free ${port.protocol} port between ${PORT_MIN} and ${PORT_MAX} is left to publish`;
    own.add(keyOf(port, publishedPort));
    chosen.push({ ...port, publishedPort });
  }
  return chosen;
}

type IsFree = (port: PortConfig, number: number) => boolean;

/** Takes the number that was chosen for this port earlier, so that it stays the same when the service is updated. */
function takeEarlier(previousPorts: PortConfig[], port: PortConfig, isFree: IsFree): number | undefined {
  const at = previousPorts.findIndex(
    (earlier) =>
      earlier.publishMode === port.publishMode &&
      earlier.protocol === port.protocol &&
      earlier.targetPort === port.targetPort &&
      earlier.name === port.name &&
      !!earlier.publishedPort &&
      isFree(port, earlier.publishedPort),
  );
  return at < 0 ? undefined : previousPorts.splice(at, 1)[0]?.publishedPort;
}

function freePort(port: PortConfig, isFree: IsFree): number | undefined {
  for (let number = PORT_MIN; number <= PORT_MAX; number++) if (isFree(port, number)) return number;
  return undefined;
}

function keyOf({ protocol }: PortConfig, publishedPort: number): string {
  return `${protocol}/${publishedPort}`;
}
