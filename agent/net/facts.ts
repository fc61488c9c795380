import { bindingOf, type LoopbackPort } from '#proto/types/settings/loopback-ports.ts';
import { isUsedByProgram, type NetMachine } from './net-machine.ts';
import type { NodeFacts } from './plan/context.ts';
import { asPortBinding } from './plan/published/loopback.ts';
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
  readonly loopbackPorts: readonly LoopbackPort[];
}

export type FactsOpts = Pick<NodeFacts, 'names' | 'netnsDir' | 'allowedPorts'>;

export interface FactsModules {
  readonly machine: NetMachine;
  /** Source address of this node's VXLAN packets; undefined while the node is not in a swarm. */
  readonly dataPathAddr: () => string | undefined;
}

/** Reads the node's properties before every plan, because its addresses change. */
export class NodeFactsReader {
  readonly #opts: FactsOpts;
  readonly #modules: FactsModules;
  #mtu: { readonly of: string | undefined; readonly value: number } = {
    of: undefined,
    value: LAN_MTU_DEFAULT,
  };

  #busy: readonly string[] = [];

  constructor(opts: FactsOpts, modules: FactsModules) {
    this.#opts = opts;
    this.#modules = modules;
  }

  async find(resolverPort: number, needs: NetworkNeeds): Promise<NodeFacts> {
    const { bridges, ipv6, loopbackPorts } = needs;
    const { machine } = this.#modules;
    const dataPathAddr = this.#modules.dataPathAddr();
    const ownDevices = new Set([...bridges, this.#opts.names.meshDevice]);
    // Listing takes milliseconds on a node with many containers.
    const byDevice = machine.addresses();
    const addresses = [...byDevice].flatMap(([device, own]) => (ownDevices.has(device) ? [] : own));
    const lacks = (await machine.tableSupport()).missing.map(({ name }) => name);
    const translates = this.translates(needs, lacks);
    this.#busy = this.#busyOf(loopbackPorts);
    const isBehindNat =
      dataPathAddr !== undefined &&
      !dataPathAddr.startsWith('127.') &&
      ![...byDevice.values()].flat().includes(dataPathAddr);
    return {
      names: this.#opts.names,
      netnsDir: this.#opts.netnsDir,
      allowedPorts: this.#opts.allowedPorts,
      ownNetns: machine.ownNetns,
      resolverPort,
      ...(dataPathAddr === undefined ? {} : { dataPathAddr }),
      ...(isBehindNat && { isBehindNat }),
      translates,
      lacks,
      busyLoopbackPorts: this.#busy,
      apart: machine.neededIsolation(ipv6 || translates),
      addresses: addresses.sort(),
      lanMtu: dataPathAddr === undefined ? LAN_MTU_DEFAULT : await this.#mtuOf(dataPathAddr, isBehindNat),
    };
  }

  /** Whether ports must be published for IPv6 clients of containers that only have IPv4. */
  translates(
    { publishes, loopbackPorts }: Pick<NetworkNeeds, 'publishes' | 'loopbackPorts'>,
    lacks: readonly FeatureName[],
  ): boolean {
    const hasLocalClients = loopbackPorts.some(({ address }) => address === '::1');
    const isNeeded = (publishes || hasLocalClients) && !lacks.includes('ipv6');
    return isNeeded && this.#modules.machine.translatesIpv6(hasLocalClients);
  }

  /** Whether programs of the node have opened or closed some of these ports since the last `find`. */
  haveBusyPortsChanged(ports: readonly LoopbackPort[]): boolean {
    return this.#busyOf(ports).join() !== this.#busy.join();
  }

  #busyOf(ports: readonly LoopbackPort[]): string[] {
    const isBusy = (port: LoopbackPort): boolean =>
      isUsedByProgram(this.#modules.machine, asPortBinding(port), this.#busy.includes(bindingOf(port)));
    return ports.filter(isBusy).map(bindingOf);
  }

  async #mtuOf(address: string, isBehindNat: boolean): Promise<number> {
    const of = `${address} ${isBehindNat}`;
    if (this.#mtu.of === of) return this.#mtu.value;
    const links = await this.#list<LinkRow>('addr', 'show');
    const [route] = isBehindNat ? await this.#list<{ dev?: string }>('route', 'show', 'default') : [];
    const row = links.find(({ ifname, addr_info: infos }) =>
      route ? ifname === route.dev : infos?.some(({ local }) => local === address),
    );
    // No device has the address or the route yet: use the default, and check again at the next change.
    if (row?.mtu === undefined) return LAN_MTU_DEFAULT;
    // A cloud may allow jumbo frames internally, but they do not pass its NAT.
    this.#mtu = { of, value: isBehindNat ? Math.min(row.mtu, LAN_MTU_DEFAULT) : row.mtu };
    return this.#mtu.value;
  }

  async #list<Row>(...what: string[]): Promise<Row[]> {
    return JSON.parse(
      await this.#modules.machine.commands.query(undefined, ['ip', '-j', '-4', ...what]),
    ) as Row[];
  }
}

interface LinkRow {
  readonly ifname: string;
  readonly mtu?: number;
  readonly addr_info?: readonly { readonly local: string }[];
}
