import { withoutPrefixLength } from '#proto/base/ip.ts';
import { type Item, policyRule } from './items.ts';
import { repeatedChain } from './repeated-chain.ts';
import type { Listener, SandboxRecord } from './sandbox-record.ts';

/*
 * Programs that listen at the address of their host name, as Next.js does. Routes and published ports lead to a container's mesh
 * addresses, so a table in the container changes the destination. Other containers get no table, and so no connection tracking.
 */

/** Marks the answers of such a program, which have the address of another link as their source. */
const ANSWER_MARK = 9_000;
/** The rule for the main routing table has the priority 32,766. */
const AFTER_MAIN = 40_000;

export const ANY_ADDRESS = '0.0.0.0';

export interface BoundPort extends Omit<Listener, 'address'> {
  readonly addresses: readonly string[];
}

/** Returns the listeners that need a rule and have none yet. `meshAddr` is the first of the container's mesh addresses. */
export function narrowListenersOf(
  { attachments, narrowListeners: known = [] }: SandboxRecord,
  meshAddr: string,
  ports: readonly BoundPort[],
): Listener[] {
  const own = [...attachments.map(({ address }) => withoutPrefixLength(address)), meshAddr];
  return ports.flatMap(({ addresses, ...bound }) => {
    // Datagrams always go to the first mesh address, and connections to any.
    const isReached = addresses.includes(ANY_ADDRESS) || (bound.isUdp && addresses.includes(meshAddr));
    const address = own.find((each) => addresses.includes(each));
    if (isReached || address === undefined) return [];
    return known.some(({ port, isUdp }) => port === bound.port && isUdp === bound.isUdp)
      ? []
      : { ...bound, address };
  });
}

/** Returns the fixed part of the container's table. `block` has its mesh addresses. */
export function listenersTable(block: string, listeners: readonly Listener[]): string {
  return [
    repeatedChain(
      'requests',
      'dstnat',
      ...listeners.map(
        ({ address, port, isUdp }) =>
          `ip daddr ${block} ${isUdp ? 'udp' : 'tcp'} dport ${port} dnat to ${address}`,
      ),
    ),
    'chain answers { type route hook output priority -150;',
    `ct direction reply ct original ip daddr ${block} meta mark set ${ANSWER_MARK}`,
    '}',
  ].join('\n');
}

/**
 * Returns the rules that send the answers to a routing table. A packet is marked only after it has found some route, and an
 * internal network has none to other nodes.
 */
export function listenerRules(listeners: readonly Listener[], table: number): Item[] {
  const action = { kind: 'lookup', table } as const;
  const addresses = new Set(listeners.map(({ address }) => address));
  return [
    policyRule({ priority: table + 1, mark: { value: ANSWER_MARK }, action }),
    ...[...addresses].map((address) => policyRule({ priority: AFTER_MAIN, from: `${address}/32`, action })),
  ];
}
