import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '#proto/base/clock.ts';
import { codeOf, invalid, messageOf, ShoalError } from '#proto/base/errors.ts';
import { formatSubnet, parseSubnets } from '#proto/base/ip.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import { timestamp } from '../containers/record.ts';
import { type BridgeAddresses, configuredPool, type EngineDefaults, freePoolSubnet } from '../defaults.ts';
import type { EventBus } from '../events.ts';
import { randomId } from '../names.ts';
import type { JsonTable } from '../state.ts';
import { BRIDGE_OPTIONS, checkBridgeOptions, checkMacvlanOptions } from './network-options.ts';
import { checkedPool, choosePools, isWithin, subnetsOverlap } from './network-pools.ts';
import {
  hasInterfaces,
  localNetwork,
  type NetworkRecord,
  type NetworkRequest,
  type PoolRecord,
  poolRecordsOf,
} from './network-record.ts';
import type { NodeNetwork } from './node-network.ts';

const BUILT_IN = { bridge: 'bridge', host: 'host', none: 'null' } as const;

/** For a machine with routes to all private ranges, whose daemon could otherwise not start (RFC 2544). */
const SPARE_POOLS = { addressPools: [{ base: '198.19.0.0/16', size: 22 }] };

interface Modules {
  readonly table: JsonTable<unknown>;
  readonly network: Pick<NodeNetwork, 'createLocal' | 'removeLocal' | 'hasLocal'>;
  readonly events: EventBus;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Pick<Log, 'warn'>;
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
    if (modules.defaults?.bridge?.name === 'none') this.#disableBridge();
    else this.#adaptBridge();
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
    if (this.list().some(({ configFrom }) => configFrom === record.name))
      throw new ShoalError('FORBIDDEN', `configuration network "${record.name}" is in use`);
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
    if (!hasInterfaces(record)) return Promise.resolve();
    let ready = this.#ready.get(record.id);
    if (ready === undefined) {
      const current = record.name === 'bridge' ? this.#withFreeSubnet(record) : record;
      ready = this.#modules.network.createLocal(localNetwork(current));
      this.#ready.set(record.id, ready);
      ready.catch(() => this.#ready.delete(record.id));
    }
    return ready;
  }

  /** Moves the default bridge if another program, such as Docker, has taken its subnet while it had no device. */
  #withFreeSubnet(record: NetworkRecord): NetworkRecord {
    const { defaults, machineSubnets, network, table, log } = this.#modules;
    const { subnet = '' } = record;
    if ((defaults?.bridge?.cidr ?? defaults?.bridge?.range) !== undefined) return record;
    if (network.hasLocal?.(record.id) !== false) return record;
    if (!machineSubnets().some((other) => subnetsOverlap(other, subnet))) return record;
    const moved = { ...record, ...checkedPool({ subnet: this.#freeSubnet() }) };
    log.warn('another device has the subnet of the default bridge, which gets a new one', {
      from: subnet,
      to: moved.subnet,
    });
    this.#byId.set(moved.id, moved);
    table.put(moved.id, moved);
    return moved;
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
      ...(driver === 'bridge' ? checkedPool({ subnet: this.#freeSubnet() }) : {}),
      options: {},
      labels: {},
    };
    this.#byId.set(record.id, record);
    this.#modules.table.put(record.id, record);
  }

  /** Makes `bridge` a network without interfaces. The stored record stays, for a start without that option. */
  #disableBridge(): void {
    const { id, name, createdAt, internal, attachable, labels } = this.find('bridge');
    this.#byId.set(id, { id, name, createdAt, internal, attachable, labels, driver: 'null', options: {} });
  }

  /** Updates the stored network `bridge`, because the daemon's options may have changed since it was created. */
  #adaptBridge(): void {
    const { bridge = {}, mtu } = this.#modules.defaults ?? {};
    const before = this.find('bridge');
    const options = {
      ...bridge.options,
      ...(bridge.name === undefined ? {} : { [BRIDGE_OPTIONS.bridgeName]: bridge.name }),
      ...(mtu === undefined ? {} : { [BRIDGE_OPTIONS.mtu]: String(mtu) }),
    };
    const { ipRange: _range, ipv6, ...kept } = before;
    const pool6 = bridge.ipv6 && this.#maybeBridgePool6(bridge.ipv6, ipv6);
    const record = { ...kept, options, ...this.#bridgePool(bridge, before), ...(pool6 && { ipv6: pool6 }) };
    checkBridgeOptions(options);
    if (isDeepStrictEqual(record, before)) return;
    this.#byId.set(record.id, record);
    this.#modules.table.put(record.id, record);
  }

  /**
   * Returns undefined if another network has the configured IPv6 subnet. Releases before 0.4.0 ignore these options and advise
   * creating a network instead, and a daemon that does not start could not remove that network.
   */
  #maybeBridgePool6(addresses: BridgeAddresses, before: PoolRecord | undefined): PoolRecord | undefined {
    try {
      return this.#bridgePool(addresses, before ?? { subnet: this.#freeSubnet6() });
    } catch (error) {
      if (codeOf(error) !== 'CONFLICT') throw error;
      this.#modules.log.warn('the default bridge gets no IPv6', { reason: messageOf(error) });
      return undefined;
    }
  }

  /** Returns a subnet of the network `bridge`: that of the daemon's options, or else the one it had. */
  #bridgePool(addresses: BridgeAddresses, { subnet = '', gateway }: Partial<PoolRecord>): PoolRecord {
    const { cidr, range } = addresses;
    const stays = cidr === undefined && (range === undefined || isWithin(range, subnet));
    const pool = stays
      ? checkedPool({
          subnet,
          ...(gateway !== undefined && { gateway }),
          ...(range !== undefined && { ipRange: range }),
        })
      : configuredPool(addresses);
    const conflicting = this.list().find(
      (other) =>
        other.name !== 'bridge' &&
        poolRecordsOf(other).some((own) => subnetsOverlap(own.subnet, pool.subnet)),
    );
    if (conflicting && !stays)
      throw new ShoalError(
        'CONFLICT',
        `bridge address ${cidr ?? range} overlaps with network ${conflicting.name}`,
      );
    return pool;
  }

  #identity(name: string): Pick<NetworkRecord, 'id' | 'name' | 'createdAt'> {
    return {
      id: randomId(this.#modules.random),
      name,
      createdAt: timestamp(this.#modules.clock.wallMs()),
    };
  }

  #recordOf(request: NetworkRequest): NetworkRecord {
    const { name } = request;
    if (name === '') throw invalid('invalid network name: name is empty');
    if (this.isBuiltIn(name))
      throw new ShoalError('FORBIDDEN', `operation is not permitted on predefined ${name} network`);
    if (this.#named(name)) throw new ShoalError('CONFLICT', `network with name ${name} already exists`);
    const { internal, attachable, options, labels, ipamOptions, ipamConfigs, configOnly, configFrom } =
      request;
    const common = {
      ...this.#identity(name),
      ...(request.clusterId !== undefined && { id: request.clusterId, ofCluster: true as const }),
      ...{ internal, attachable, options, labels },
      ...(ipamOptions !== undefined && { ipamOptions }),
      ...(ipamConfigs && { ipamConfigs }),
      ...(configFrom !== undefined && { configFrom }),
    };
    if (configOnly) return { ...common, driver: 'null', configOnly };
    const driver = checkedDriver(request);
    const pools = choosePools(request, {
      taken: this.#takenSubnets(),
      freeSubnet: () => this.#freeSubnet(),
      freeSubnet6: () => this.#freeSubnet6(),
    });
    return { ...common, driver, ...pools };
  }

  #freeSubnet(): string {
    const used = parseSubnets([...this.#takenSubnets(), ...this.#modules.machineSubnets()]);
    const { defaults = {} } = this.#modules;
    const maySpare =
      !defaults.addressPools?.length && freePoolSubnet(defaults, parseSubnets(this.#takenSubnets()));
    const free = freePoolSubnet(defaults, used) ?? (maySpare ? freePoolSubnet(SPARE_POOLS, used) : undefined);
    if (free !== undefined) return formatSubnet(free);
    throw new ShoalError(
      'FORBIDDEN',
      'all predefined address pools have been fully subnetted: name a subnet for the network',
    );
  }

  /** Returns a random prefix from the private range (RFC 4193). */
  #freeSubnet6(): string {
    const digits = randomId(this.#modules.random);
    return `fd${digits.slice(0, 2)}:${digits.slice(2, 6)}:${digits.slice(6, 10)}::/64`;
  }

  #takenSubnets(): string[] {
    return [...this.#byId.values()].flatMap(poolRecordsOf).map(({ subnet }) => subnet);
  }
}

/** Returns the driver of a new network. Throws if it is unknown, or its options are invalid. */
function checkedDriver({ driver, options, internal }: NetworkRequest): 'bridge' | 'macvlan' {
  if (driver === 'host' || driver === 'null')
    throw new ShoalError('FORBIDDEN', `only one instance of "${driver}" network is allowed`);
  if (driver !== 'bridge' && driver !== 'macvlan')
    throw new ShoalError('NOT_FOUND', `plugin "${driver}" not found`);
  if (driver === 'macvlan') checkMacvlanOptions(options);
  else checkBridgeOptions(options, internal);
  return driver;
}
