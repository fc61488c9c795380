import type { PortConfig } from '#proto/types/specs.ts';

/** A task or container that serves a port. */
export interface PortServer {
  readonly name: string;
  readonly addresses: readonly string[];
  readonly port: number;
}

/** Ports of common protocols by their registered name (IANA, Service Name and Transport Protocol Port Number Registry). */
const REGISTERED: Readonly<Record<string, number>> = {
  ssh: 22,
  smtp: 25,
  domain: 53,
  http: 80,
  ldap: 389,
  https: 443,
  amqp: 5_672,
  mqtt: 1_883,
  mysql: 3_306,
  nats: 4_222,
  postgresql: 5_432,
  redis: 6_379,
  mongodb: 27_017,
};
const PORT_MAX = 65_535;

/**
 * Resolves `port` to a container port; undefined if there is none. `port` is a number, a port name from the service's spec,
 * or a registered name such as `http` whose number is a target or published port of the service.
 */
export function portNumber(ports: readonly PortConfig[], port: string, protocol: string): number | undefined {
  if (/^\d{1,5}$/.test(port)) return Number(port) <= PORT_MAX ? Number(port) : undefined;
  const own = ports.filter((one) => one.protocol === protocol);
  const number = Object.hasOwn(REGISTERED, port) ? REGISTERED[port] : undefined;
  const found =
    own.find((one) => one.name?.toLowerCase() === port) ??
    own.find((one) => number !== undefined && one.targetPort === number) ??
    own.find((one) => number !== undefined && one.publishedPort === number);
  return found?.targetPort;
}
