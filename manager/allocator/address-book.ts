import { formatAddress, parseCidrAddress, parseSubnet, type Subnet } from '#proto/base/ip.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import type { Network, Task } from '#proto/types/objects.ts';
import type { IpamConfig, LabelMap } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { isDead } from '#scheduler/slots.ts';
import type { AddressUsage, Usage } from '../orchestrator/controller.ts';
import type { StoreView } from '../store/view.ts';
import { allocatedSubnet, isIpv4 } from './networks.ts';
import { reservationsOn } from './reservations.ts';

/**
 * The free addresses of all overlay networks. An address is free if no virtual IP, gateway, task that has not ended or container
 * outside services uses it. Made for a single plan; reads the store only when the first address is taken.
 */
export class AddressBook {
  readonly #view: StoreView;
  readonly #usage: Usage;
  #pools: ReadonlyMap<NetworkId, AddressPool> | undefined;

  constructor(view: StoreView, usage: Usage) {
    this.#view = view;
    this.#usage = usage;
  }

  /** Undefined for a network that is not an overlay network, or has no subnet yet. */
  pool(id: NetworkId): AddressPool | undefined {
    this.#pools ??= poolsOf(this.#view, this.#usage);
    return this.#pools.get(id);
  }
}

function poolsOf(view: StoreView, usage: Usage): ReadonlyMap<NetworkId, AddressPool> {
  const pools = new Map<NetworkId, AddressPool>();
  let isFilled = false;
  const fill = (): void => {
    if (!isFilled) holdUncounted(view, pools, usage);
    isFilled = true;
  };
  for (const network of view.networks.all()) {
    const subnet = allocatedSubnet(network);
    if (subnet === undefined) continue;
    const sources = { fill, reservations: () => reservationsOn(view, network.id) };
    pools.set(network.id, new AddressPool(network, subnet, sources, usage.addresses.of(network.id)));
  }
  return pools;
}

/**
 * Marks as used the addresses that the usage counters do not include: virtual IPs, addresses of containers outside services,
 * and addresses that tasks got after the counters' `version`.
 */
function holdUncounted(
  view: StoreView,
  pools: ReadonlyMap<NetworkId, AddressPool>,
  { version }: Usage,
): void {
  for (const service of view.services.all()) {
    for (const { networkId, addr } of service.endpoint?.vips ?? []) pools.get(networkId)?.hold(addr);
  }
  for (const { networkId, address } of view.attachments.all())
    if (address !== undefined) pools.get(networkId)?.hold(address);
  for (const task of tasksAllocatedSince(view, version)) {
    for (const { networkId, addresses } of task.networks) {
      for (const address of addresses) pools.get(networkId)?.holdFor(task, address);
    }
  }
}

/**
 * Tasks that got their addresses in the current draft, after the usage was counted. They are pending or, once placed,
 * assigned.
 */
function tasksAllocatedSince(view: StoreView, version: number): Task[] {
  const isUnstarted = ({ status: { state } }: Task): boolean =>
    state === TaskState.Pending || state === TaskState.Assigned;
  return view.tasks.drafted().filter((task) => task.version > version && isUnstarted(task));
}

interface PoolSources {
  /** Called before each allocation. In all pools, marks as used the addresses that the usage counters lack. */
  fill(): void;
  /** Returns the reserved addresses by replica. Reads the slots of all services on the network, so it is called last. */
  reservations(): ReadonlyMap<string, string>;
}

/**
 * The addresses of one network. Allocates them in ascending order and prefers addresses that no stored task has used,
 * because conntrack may still have entries for the task that had an address before.
 */
export class AddressPool {
  readonly #subnet: Subnet;
  /** The part of the subnet from which addresses are chosen. */
  readonly #usable: Subnet;
  readonly #sources: PoolSources;
  readonly #counted: AddressUsage | undefined;
  readonly #held = new Set<number>();
  /** Free addresses of tasks that have ended. */
  readonly #usedBefore = new Set<number>();
  #reservations: ReadonlyMap<string, string> | undefined;
  #reservedFor: ReadonlyMap<number | undefined, readonly string[]> | undefined;
  /** The replicas that have taken an address in this plan, and so need their reservations no longer. */
  readonly #served = new Set<string>();
  #newest: Task | undefined;
  /** The last search found only reserved addresses, so a replica without a reservation need not search again. */
  #isFull = false;
  /** Where the search for a free address begins: after the last one given out. */
  #next: number;

  constructor(network: Network, subnet: Subnet, sources: PoolSources, counted?: AddressUsage) {
    this.#sources = sources;
    this.#counted = counted;
    const config = network.ipam?.find(isIpv4);
    this.#subnet = subnet;
    this.#usable = usableRange(config, subnet);
    this.#next = counted?.newest === undefined ? this.#usable.first : counted.newest + 1;
    for (const address of reserved(config, subnet)) this.#held.add(address);
  }

  /** Marks an address as used. A prefix length after it is ignored. */
  hold(address: string): void {
    const value = parseCidrAddress(address);
    if (value !== undefined) this.#held.add(value);
  }

  /** Marks the address of a task as used or, if the task has ended, as used before. */
  holdFor(task: Task, address: string): void {
    const value = parseCidrAddress(address);
    if (value === undefined) return;
    (isDead(task) ? this.#usedBefore : this.#held).add(value);
    if (this.#newest !== undefined && compareCreation(this.#newest, task) > 0) return;
    this.#newest = task;
    this.#next = value + 1;
  }

  /** Takes a free address and returns it with its prefix length; undefined if none is free. `replica` may take its own. */
  take(replica?: string): string | undefined {
    if (this.#isFull && !this.#reservations?.has(replica ?? '')) return undefined;
    this.#sources.fill();
    const free =
      this.#find((address) => !this.#wasUsedBefore(address)) ??
      this.#find((address) => !this.#isReserved(address, replica));
    this.#isFull = free === undefined;
    if (free === undefined) return undefined;
    if (replica !== undefined) this.#served.add(replica);
    this.#held.add(free);
    this.#next = free + 1;
    return this.#format(free);
  }

  /** Takes this address and returns it with its prefix length; undefined if it is in use or outside of the subnet. */
  takeRequested(text: string): string | undefined {
    this.#sources.fill();
    const address = parseCidrAddress(text);
    const { first, last } = this.#subnet;
    if (address === undefined || address < first || address > last || this.#isHeld(address)) return undefined;
    if (this.#wasUsedBefore(address) && this.#isReserved(address)) return undefined;
    this.#held.add(address);
    return this.#format(address);
  }

  #format(address: number): string {
    return `${formatAddress(address)}/${this.#subnet.bits}`;
  }

  /** Frees an address returned by `take`. */
  giveBack(address: string, replica?: string): void {
    this.#isFull = false;
    if (replica !== undefined) this.#served.delete(replica);
    const value = parseCidrAddress(address);
    if (value !== undefined) this.#held.delete(value);
  }

  /** Whether an address lies in the range of the network, which may have changed since the address was given out. */
  includes(address: string): boolean {
    const value = parseCidrAddress(address);
    return value !== undefined && value >= this.#usable.first && value <= this.#usable.last;
  }

  #isHeld(address: number): boolean {
    return this.#held.has(address) || (this.#counted?.isHeld(address) ?? false);
  }

  /** Whether a free address is reserved for other replicas than this one. */
  #isReserved(address: number, replica?: string): boolean {
    if (this.#reservedFor === undefined) {
      const all = this.#sources.reservations();
      this.#reservations = all;
      this.#reservedFor = Map.groupBy(all.keys(), (owner) => parseCidrAddress(all.get(owner) as string));
    }
    const owners = this.#reservedFor.get(address)?.filter((owner) => !this.#served.has(owner)) ?? [];
    return owners.length > 0 && !owners.some((owner) => owner === replica);
  }

  #wasUsedBefore(address: number): boolean {
    return this.#usedBefore.has(address) || (this.#counted?.wasHeld(address) ?? false);
  }

  #find(isSuitable: (address: number) => boolean): number | undefined {
    const { first, last } = this.#usable;
    const start = this.#next >= first && this.#next <= last ? this.#next : first;
    for (let address = start; address <= last; address++)
      if (!this.#isHeld(address) && isSuitable(address)) return address;
    for (let address = first; address < start; address++)
      if (!this.#isHeld(address) && isSuitable(address)) return address;
    return undefined;
  }
}

/** Returns how many addresses a network can give out; undefined if it has no subnet. */
export function capacityOf(network: Network): number | undefined {
  const subnet = allocatedSubnet(network);
  if (subnet === undefined) return undefined;
  const config = network.ipam?.find(isIpv4);
  const { first, last } = usableRange(config, subnet);
  const lost = new Set(reserved(config, subnet).filter((address) => address >= first && address <= last));
  return last - first + 1 - lost.size;
}

function usableRange(config: IpamConfig | undefined, subnet: Subnet): Subnet {
  return (config?.range === undefined ? undefined : parseSubnet(config.range)) ?? subnet;
}

/** Returns the network address, the broadcast address, the gateway and the auxiliary addresses. */
function reserved(config: IpamConfig | undefined, { first, last }: Subnet): number[] {
  const auxiliary: LabelMap = config?.auxiliary ?? {};
  const named = [config?.gateway ?? '', ...Object.values(auxiliary)];
  return [first, last, ...named.flatMap((address) => parseCidrAddress(address) ?? [])];
}

function compareCreation(a: Task, b: Task): number {
  return a.createdAtMs - b.createdAtMs || (a.id < b.id ? -1 : 1);
}
