import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '#proto/base/clock.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import {
  containsAddress,
  formatAddress,
  formatSubnet,
  overlaps,
  parseAddress,
  parseAddress6,
  parseSubnet,
  parseSubnets,
  type Subnet,
  subnet6Of,
} from '#proto/base/ip.ts';
import type { Random } from '#proto/base/random.ts';
import type { NodeNetwork } from '../../net/node-network.ts';
import { timestamp } from '../containers/record.ts';
import { bridgeAddress, type EngineDefaults, freePoolSubnet } from '../defaults.ts';
import type { EventBus } from '../events.ts';
import { randomId } from '../names.ts';
import type { JsonTable } from '../state.ts';
import {
  BRIDGE_OPTIONS,
  checkBridge,
  checkIpamRanges,
  checkMacvlan,
  localNetwork,
  type NetworkRecord,
  type NetworkRequest,
} from './network-record.ts';

const BUILT_IN = { bridge: 'bridge', host: 'host', none: 'null' } as const;

interface Modules {
  readonly table: JsonTable<unknown>;
  readonly network: Pick<NodeNetwork, 'createLocal' | 'removeLocal'>;
  readonly events: EventBus;
  readonly clock: Clock;
  readonly random: Random;
  /** Returns the subnets of the host's own interfaces and routes. */
  readonly machineSubnets: () => readonly string[];
  readonly defaults?: Pick<EngineDefaults, 'addressPools' | 'bridge' | 'mtu'>;
}

/** Manages the networks of this machine: `bridge`, `host`, `none` and user-defined ones. */
export class LocalNetworks {
  readonly #modules: Modules;
  readonly #byId = new Map<string, NetworkRecord>();
  /** Networks whose bridge exists or is being created. */
  readonly #ready = new Map<string, Promise<void>>();
  /** Names of networks that must stay although no container uses them. */
  readonly #reserved = new Set<string>();

  constructor(modules: Modules) {
    this.#modules = modules;
    for (const record of modules.table.all() as NetworkRecord[]) this.#byId.set(record.id, record);
    for (const [name, driver] of Object.entries(BUILT_IN))
      if (!this.#named(name)) this.#builtIn(name, driver);
    this.#adaptBridge();
  }

  list(): NetworkRecord[] {
    return [...this.#byId.values()].sort((a, b) => a.name.localeCompare(b.name));
  }

  /** Finds a network by id, name or unique id prefix. Throws NOT_FOUND `network X not found`. */
  find(idOrName: string): NetworkRecord {
    const exact = this.#byId.get(idOrName) ?? this.#named(idOrName);
    if (exact) return exact;
    const matches = this.list().filter(({ id }) => idOrName !== '' && id.startsWith(idOrName));
    if (matches.length > 1)
      throw invalid(`network ${idOrName} is ambiguous (${matches.length} matches found on name)`);
    if (matches[0]) return matches[0];
    throw new ShoalError('NOT_FOUND', `network ${idOrName} not found`);
  }

  /** Returns the local network with this id; undefined otherwise, as for a cluster network. */
  get(id: string): NetworkRecord | undefined {
    return this.#byId.get(id);
  }

  isBuiltIn(name: string): boolean {
    return name in BUILT_IN;
  }

  /** Protects the network with this name from removal until the result is disposed of. */
  reserve(name: string): Disposable {
    this.#reserved.add(name);
    return { [Symbol.dispose]: () => void this.#reserved.delete(name) };
  }

  isReserved(name: string): boolean {
    return this.#reserved.has(name);
  }

  /** Records a network without creating its bridge; the first container that joins creates it. */
  createRecord(request: NetworkRequest): void {
    const record = this.#recordOf(request);
    this.#byId.set(record.id, record);
    this.#modules.table.put(record.id, record);
    this.#emit('create', record);
  }

  async create(request: NetworkRequest): Promise<NetworkRecord> {
    const record = this.#recordOf(request);
    this.#byId.set(record.id, record);
    try {
      await this.ensure(record);
    } catch (error) {
      this.#byId.delete(record.id);
      throw error;
    }
    this.#modules.table.put(record.id, record);
    this.#emit('create', record);
    return record;
  }

  /** Removes a network unless `usedBy` reports that containers use it. */
  async remove(idOrName: string, usedBy: (record: NetworkRecord) => boolean): Promise<NetworkRecord> {
    const record = this.find(idOrName);
    if (this.isBuiltIn(record.name))
      throw new ShoalError('FORBIDDEN', `${record.name} is a pre-defined network and cannot be removed`);
    if (this.isReserved(record.name) || usedBy(record))
      throw new ShoalError(
        'FORBIDDEN',
        `error while removing network: network ${record.name} id ${record.id} has active endpoints`,
      );
    this.#byId.delete(record.id);
    this.#modules.table.delete(record.id);
    await this.#ready.get(record.id)?.catch(() => undefined);
    this.#ready.delete(record.id);
    await this.#modules.network.removeLocal(record.id);
    this.#emit('destroy', record);
    return record;
  }

  /** Creates the bridge of a network if it does not exist yet. */
  ensure(record: NetworkRecord): Promise<void> {
    if (record.subnet === undefined) return Promise.resolve();
    let ready = this.#ready.get(record.id);
    if (ready === undefined) {
      ready = this.#modules.network.createLocal(localNetwork(record));
      this.#ready.set(record.id, ready);
      ready.catch(() => this.#ready.delete(record.id));
    }
    return ready;
  }

  #emit(action: string, { id, name, driver }: NetworkRecord): void {
    this.#modules.events.emit('network', action, id, { name, type: driver });
  }

  #named(name: string): NetworkRecord | undefined {
    for (const record of this.#byId.values()) if (record.name === name) return record;
    return undefined;
  }

  #builtIn(name: string, driver: NetworkRecord['driver']): void {
    const record: NetworkRecord = {
      ...this.#identity(name),
      driver,
      internal: false,
      attachable: false,
      ...(driver === 'bridge' ? this.#freeSubnet() : {}),
      options: {},
      labels: {},
    };
    this.#byId.set(record.id, record);
    this.#modules.table.put(record.id, record);
  }

  /** Updates the stored network `bridge`, because the daemon's options may have changed since it was created. */
  #adaptBridge(): void {
    const { bridge, mtu } = this.#modules.defaults ?? {};
    const before = this.find('bridge');
    const { subnet, gateway } =
      bridge?.cidr === undefined ? before : this.#bridgeSubnet(bridge.cidr, before.id);
    const options = {
      ...bridge?.options,
      ...(bridge?.name === undefined ? {} : { [BRIDGE_OPTIONS.bridgeName]: bridge.name }),
      ...(mtu === undefined ? {} : { [BRIDGE_OPTIONS.mtu]: String(mtu) }),
    };
    const { ipRange: _before, ...kept } = before;
    const range = bridge?.range === undefined ? {} : { ipRange: bridge.range };
    const record = { ...kept, options, ...(subnet && gateway ? { subnet, gateway } : {}), ...range };
    checkBridge(record);
    checkIpamRanges(record);
    if (isDeepStrictEqual(record, before)) return;
    this.#byId.set(record.id, record);
    this.#modules.table.put(record.id, record);
  }

  #bridgeSubnet(cidr: string, id: string): { subnet: string; gateway: string } {
    const { subnet, gateway } = bridgeAddress(cidr);
    const others = this.list().filter((record) => record.id !== id);
    const conflicting = others.find((record) =>
      parseSubnets(record.subnet ? [record.subnet] : []).some((own) => overlaps(own, subnet)),
    );
    if (conflicting)
      throw new ShoalError('CONFLICT', `bridge address ${cidr} overlaps with network ${conflicting.name}`);
    return { subnet: formatSubnet(subnet), gateway };
  }

  #identity(name: string): Pick<NetworkRecord, 'id' | 'name' | 'createdAt'> {
    return {
      id: randomId(this.#modules.random),
      name,
      createdAt: timestamp(this.#modules.clock.wallMs()),
    };
  }

  #recordOf(request: NetworkRequest): NetworkRecord {
    const { name, driver } = request;
    if (name === '') throw invalid('invalid network name: name is empty');
    if (this.isBuiltIn(name))
      throw new ShoalError('FORBIDDEN', `operation is not permitted on predefined ${name} network`);
    if (this.#named(name)) throw new ShoalError('CONFLICT', `network with name ${name} already exists`);
    if (driver === 'host' || driver === 'null')
      throw new ShoalError('FORBIDDEN', `only one instance of "${driver}" network is allowed`);
    if (driver !== 'bridge' && driver !== 'macvlan')
      throw new ShoalError('NOT_FOUND', `plugin "${driver}" not found`);
    if (driver === 'macvlan') checkMacvlan(request);
    else checkBridge(request);
    const { internal, attachable, options, labels, ipRange, auxiliary, ipamOptions, ipamConfigs } = request;
    checkIpamRanges(request);
    return {
      ...this.#identity(name),
      driver,
      internal,
      attachable,
      options,
      labels,
      ...(request.subnet === undefined
        ? this.#freeSubnet()
        : this.#givenSubnet(request.subnet, request.gateway)),
      ...(request.ipv6 === undefined ? {} : { ipv6: this.#ipv6Of(request.ipv6) }),
      ...(ipRange === undefined ? {} : { ipRange }),
      ...(auxiliary === undefined ? {} : { auxiliary }),
      ...(ipamOptions === undefined ? {} : { ipamOptions }),
      ...(ipamConfigs === undefined ? {} : { ipamConfigs }),
    };
  }

  #givenSubnet(cidr: string, gateway: string | undefined): { subnet: string; gateway: string } {
    const subnet = parseSubnet(cidr);
    if (subnet === undefined) throw invalid(`invalid subnet ${cidr}: expected an IPv4 CIDR`);
    if (this.#used().some((other) => overlaps(other, subnet)))
      throw new ShoalError(
        'FORBIDDEN',
        'invalid pool request: Pool overlaps with other one on this address space',
      );
    const address = gateway === undefined ? subnet.first + 1 : parseAddress(gateway);
    if (address === undefined || !containsAddress(subnet, address))
      throw invalid(`no matching subnet for gateway ${gateway ?? ''}`);
    return { subnet: formatSubnet(subnet), gateway: formatAddress(address) };
  }

  /** Without a given subnet, chooses a random prefix from the private range (RFC 4193). */
  #ipv6Of({ subnet: cidr, gateway }: NonNullable<NetworkRequest['ipv6']>): {
    subnet: string;
    gateway: string;
  } {
    const digits = randomId(this.#modules.random);
    const own = `fd${digits.slice(0, 2)}:${digits.slice(2, 6)}:${digits.slice(6, 10)}::/64`;
    const subnet = subnet6Of(cidr ?? own);
    const others = [...this.#byId.values()].flatMap(({ ipv6 }) => (ipv6 ? [subnet6Of(ipv6.subnet)] : []));
    if (others.some((other) => overlaps(other, subnet)))
      throw new ShoalError(
        'FORBIDDEN',
        'invalid pool request: Pool overlaps with other one on this address space',
      );
    const address = gateway === undefined ? subnet.first + 1n : parseAddress6(gateway);
    if (address === undefined || !containsAddress(subnet, address))
      throw invalid(`no matching subnet for gateway ${gateway ?? ''}`);
    return { subnet: formatSubnet(subnet), gateway: formatAddress(address) };
  }

  #freeSubnet(): { subnet: string; gateway: string } {
    const used = [...this.#used(), ...parseSubnets(this.#modules.machineSubnets())];
    const free = freePoolSubnet(this.#modules.defaults ?? {}, used);
    if (free !== undefined) return { subnet: formatSubnet(free), gateway: formatAddress(free.first + 1) };
    throw new ShoalError(
      'FORBIDDEN',
      'all predefined address pools have been fully subnetted: name a subnet for the network',
    );
  }

  #used(): Subnet[] {
    return parseSubnets(
      [...this.#byId.values()].flatMap(({ subnet }) => (subnet === undefined ? [] : [subnet])),
    );
  }
}
