import { changedRows } from '#proto/base/changed-rows.ts';
import type { EndpointInfo, NetworkState } from '#proto/types/assignments.ts';

type Endpoints = NetworkState['endpoints'];

/** Finds the active task at an address. Managers give an address to another task only when its task has ended. */
export class TaskAddresses {
  #endpoints: Endpoints = new Map();
  readonly #tasks = new Map<string, EndpointInfo>();

  /** Updates the index to a new cluster state, in time proportional to the number of changed tasks. */
  moveTo(endpoints: Endpoints): void {
    const before = this.#endpoints;
    const { put, removed } = changedRows(before, endpoints);
    this.#endpoints = endpoints;
    for (const [, old] of removed) this.#remove(old);
    for (const [id] of put) this.#remove(before.get(id));
    for (const [, now] of put)
      if (now.active) for (const address of addressesOfTask(now)) this.#tasks.set(address, now);
  }

  /** Returns the active task at `address`, given as in the cluster state: a CIDR for a network, a plain mesh address. */
  at(address: string): EndpointInfo | undefined {
    return this.#tasks.get(address);
  }

  #remove(old: EndpointInfo | undefined): void {
    if (old === undefined) return;
    for (const address of addressesOfTask(old))
      if (this.#tasks.get(address) === old) this.#tasks.delete(address);
  }
}

/** Returns all addresses of a task, in the notation of the cluster state. */
export function addressesOfTask({ networks, meshAddr }: EndpointInfo): string[] {
  const overlay = networks.flatMap((on) => on.addresses);
  return meshAddr === undefined ? overlay : [...overlay, meshAddr];
}
