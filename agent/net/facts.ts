import type { NetMachine } from './net-machine.ts';
import type { NodeFacts } from './plan/context.ts';
import type { FeatureName } from './plan/state/kernel-features.ts';

const LAN_MTU_DEFAULT = 1_500;

/** What containers and networks of this node need. */
export interface NetworkNeeds {
  /** Shoal's own devices; their addresses are not reachable from other nodes. */
  readonly bridges: ReadonlySet<string>;
  /** A bridge network has IPv6. */
  readonly ipv6: boolean;
  /** This node publishes ports. */
  readonly publishes: boolean;
}

export interface FactsModules {
  readonly machine: NetMachine;
  /** Source address of this node's VXLAN packets; undefined while the node is not in a swarm. */
  readonly dataPathAddr: () => string | undefined;
}

/** Reads the node's properties before every plan, because its addresses change. */
export class NodeFactsReader {
  readonly #opts: Pick<NodeFacts, 'names' | 'netnsDir'>;
  readonly #modules: FactsModules;
  #mtu: { readonly of: string | undefined; readonly value: number } = {
    of: undefined,
    value: LAN_MTU_DEFAULT,
  };

  constructor(opts: Pick<NodeFacts, 'names' | 'netnsDir'>, modules: FactsModules) {
    this.#opts = opts;
    this.#modules = modules;
  }

  async find(resolverPort: number, { bridges, ipv6, publishes }: NetworkNeeds): Promise<NodeFacts> {
    const { machine } = this.#modules;
    const dataPathAddr = this.#modules.dataPathAddr();
    const ownDevices = new Set([...bridges, this.#opts.names.meshDevice]);
    const addresses = [...machine.addresses()].flatMap(([device, own]) =>
      ownDevices.has(device) ? [] : own,
    );
    const lacks = (await machine.tableSupport()).missing.map(({ name }) => name);
    const translates = this.translates(publishes, lacks);
    return {
      names: this.#opts.names,
      netnsDir: this.#opts.netnsDir,
      ownNetns: machine.ownNetns,
      resolverPort,
      ...(dataPathAddr === undefined ? {} : { dataPathAddr }),
      translates,
      lacks,
      apart: machine.openForwarding(ipv6 || translates),
      addresses: addresses.sort(),
      lanMtu: dataPathAddr === undefined ? LAN_MTU_DEFAULT : await this.#mtuOf(dataPathAddr),
    };
  }

  /** Whether ports must be published for IPv6 clients of containers that only have IPv4. */
  translates(publishes: boolean, lacks: readonly FeatureName[]): boolean {
    return publishes && !lacks.includes('ipv6') && this.#modules.machine.translatesIpv6();
  }

  async #mtuOf(address: string): Promise<number> {
    if (this.#mtu.of === address) return this.#mtu.value;
    const text = await this.#modules.machine.commands.query(undefined, ['ip', '-j', '-4', 'addr', 'show']);
    const rows = JSON.parse(text) as { mtu?: number; addr_info?: { local: string }[] }[];
    const row = rows.find((one) => one.addr_info?.some((info) => info.local === address));
    // No device has the address yet: use the default, and look again with the next change.
    if (row?.mtu === undefined) return LAN_MTU_DEFAULT;
    this.#mtu = { of: address, value: row.mtu };
    return row.mtu;
  }
}
