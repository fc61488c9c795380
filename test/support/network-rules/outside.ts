import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { isIPv6 } from 'node:net';
import packet, { type Answer, type Question } from 'dns-packet';
import { hostAddress, runCommand } from '#deploy/local/lan.ts';
import type { E2eCluster } from '../e2e/e2e-cluster.ts';
import { ALIASES, CLIENTS, HOSTS } from './world.ts';

/** A connection for peer.cjs to make. `family` selects the records of a name. */
export interface Dial {
  readonly host: string;
  readonly family?: 4 | 6;
  readonly port: number;
  readonly protocol: 'tcp' | 'udp';
  readonly source?: string;
  /** What the client sends. The server keeps it. */
  readonly token: string;
  readonly waitMs: number;
}

const peer = createRequire(import.meta.url)('./peer.cjs') as {
  dial(dial: Dial): Promise<string>;
  serve(name: string, tokens: Set<string>, host: string): { close(): void }[];
};

export const { dial: dialFromOutside } = peer;

const LAN6 = 'fd00:90::';

export function nodeAddress6(cluster: E2eCluster, node: string): string {
  return LAN6 + cluster.node(node).address.replace(/.*\./, '');
}

/** The hosts and clients of world.ts and their nameserver, at addresses of the cluster's bridge. They end with the cluster. */
export class Outside implements Disposable {
  readonly tokens = new Set<string>();
  readonly nameserver: string;
  readonly #sockets: { close(): void }[] = [];

  private constructor(cluster: E2eCluster) {
    this.nameserver = hostAddress(cluster.lan);
  }

  static async open(cluster: E2eCluster): Promise<Outside> {
    const addresses = [...HOSTS.map(({ address }) => address), ...CLIENTS];
    const device = `dev ${cluster.lan.bridge}`;
    await ip(undefined, [
      `addr add ${LAN6}254/64 ${device} nodad`,
      ...addresses.map((address) => `addr add ${address} ${device}${isIPv6(address) ? ' nodad' : ''}`),
    ]);
    for (const { name } of cluster.nodes)
      await ip(cluster.namespace(name), [
        `addr add ${nodeAddress6(cluster, name)}/64 dev eth0 nodad`,
        `route add ::/0 via ${LAN6}254`,
      ]);
    const outside = new Outside(cluster);
    await outside.#serve();
    return outside;
  }

  async #serve(): Promise<void> {
    for (const { address } of HOSTS) this.#sockets.push(...peer.serve(address, this.tokens, address));
    const dns = createSocket('udp4', (query, from) => {
      const { id, questions = [] } = packet.decode(query);
      const flags = packet.RECURSION_DESIRED | packet.RECURSION_AVAILABLE;
      const answers = questions.flatMap(answersTo);
      dns.send(packet.encode({ type: 'response', id, flags, questions, answers }), from.port, from.address);
    });
    this.#sockets.push(dns);
    await once(dns.bind(53, this.nameserver), 'listening');
  }

  [Symbol.dispose](): void {
    for (const socket of this.#sockets) socket.close();
  }
}

function answersTo({ name, type }: Question): Answer[] {
  const target = ALIASES[name];
  if (target) return [{ type: 'CNAME', name, ttl: 300, data: target }, ...answersTo({ name: target, type })];
  const hosts = HOSTS.filter((host) => type === 'A' && host.name === name);
  return hosts.map(({ address }) => ({ type: 'A', name, ttl: 300, data: address }));
}

async function ip(namespace: string | undefined, commands: readonly string[]): Promise<void> {
  await runCommand(['ip', ...(namespace ? ['-n', namespace] : []), '-batch', '-'], commands.join('\n'));
}
