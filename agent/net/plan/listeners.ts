import { withoutPrefixLength } from '#proto/base/ip.ts';
import { type Item, policyRule } from './items.ts';
import type { Listener, SandboxRecord } from './sandbox-record.ts';

/*
 * Programs that listen at the address of their host name, as Next.js does. Routes send requests to a container's mesh addresses,
 * so a table in the container changes the destination. Other containers get no table, and so no connection tracking.
 */

/** Marks the answers of such a program, which have the address of another link as their source. */
const ANSWER_MARK = 9_000;
/** The rule for the main routing table has the priority 32,766. */
const AFTER_MAIN = 40_000;

/** Returns the listeners of these ports that only the container's address on one of its networks reaches. */
export function narrowListenersOf(
  { attachments }: SandboxRecord,
  sockets: readonly Listener[],
  ports: readonly number[],
): Listener[] {
  const own = attachments.map(({ address }) => withoutPrefixLength(address));
  return ports.flatMap((port) => {
    const socket = sockets.find((each) => each.port === port && own.includes(each.address));
    return socket === undefined ? [] : [{ address: socket.address, port }];
  });
}

/** Returns the fixed part of the container's table. `block` has its mesh addresses. */
export function listenersTable(block: string, listeners: readonly Listener[]): string {
  return [
    'chain requests { type nat hook prerouting priority -100;',
    ...listeners.map(({ address, port }) => `ip daddr ${block} tcp dport ${port} dnat to ${address}`),
    '}',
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
