import { parseCidrAddress } from '#proto/base/ip.ts';
import type { NetworkId, TaskId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { isDead } from '#scheduler/slots.ts';
import type { AddressUsage } from '../orchestrator/controller.ts';

/** Counters are allocated in pages: addresses in use are mostly consecutive, and small networks need little memory. */
const ADDRESSES_PER_PAGE = 256;
/** Weight of an ended task. The counter of an address is: tasks that hold it + ENDED * ended tasks that held it. */
const ENDED = 2 ** 16;

/**
 * Counts for each network which addresses the stored tasks use. The caller reports each change of a task, because reading
 * all tasks for every plan would take too long. A task gets its addresses when it leaves state New, and they never change.
 */
export class AddressCounters {
  readonly #networks = new Map<NetworkId, NetworkCounters>();

  of(id: NetworkId): AddressUsage | undefined {
    return this.#networks.get(id);
  }

  /** Updates the counters for one task. `before` is undefined for a new task, `after` for a removed one. */
  update(before: Task | undefined, after: Task | undefined): void {
    const [weightBefore, weightAfter] = [before && weightOf(before), after && weightOf(after)];
    if (weightBefore === weightAfter) return;
    if (before !== undefined && weightBefore) this.#add(before, -weightBefore);
    if (after !== undefined && weightAfter) this.#add(after, weightAfter);
  }

  #add(task: Task, weight: number): void {
    for (const { networkId, addresses } of task.networks) {
      for (const text of addresses) {
        const address = parseCidrAddress(text);
        if (address !== undefined) this.#countersOf(networkId).add(task, address, weight);
      }
    }
  }

  #countersOf(id: NetworkId): NetworkCounters {
    return this.#networks.getOrInsertComputed(id, () => new NetworkCounters());
  }
}

/** What a task adds to the counters of its addresses; 0 if it has none. */
function weightOf(task: Task): number {
  if (task.status.state === TaskState.New || task.networks.length === 0) return 0;
  return isDead(task) ? ENDED : 1;
}

class NetworkCounters implements AddressUsage {
  readonly #pages = new Map<number, Uint32Array>();
  #newestMs = -1;
  #newestId = '' as TaskId;
  newest: number | undefined;

  isHeld(address: number): boolean {
    return this.#count(address) % ENDED > 0;
  }

  wasHeld(address: number): boolean {
    return this.#count(address) >= ENDED;
  }

  add({ id, createdAtMs }: Task, address: number, weight: number): void {
    const number = Math.floor(address / ADDRESSES_PER_PAGE);
    const page = this.#pages.getOrInsertComputed(number, () => new Uint32Array(ADDRESSES_PER_PAGE));
    page[address % ADDRESSES_PER_PAGE] = this.#count(address) + weight;
    const isOlder = createdAtMs < this.#newestMs || (createdAtMs === this.#newestMs && id < this.#newestId);
    if (weight !== 1 || isOlder) return;
    this.#newestMs = createdAtMs;
    this.#newestId = id;
    this.newest = address;
  }

  #count(address: number): number {
    return this.#pages.get(Math.floor(address / ADDRESSES_PER_PAGE))?.[address % ADDRESSES_PER_PAGE] ?? 0;
  }
}
