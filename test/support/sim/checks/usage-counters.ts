import { isDeepStrictEqual } from 'node:util';
import { AddressCounters } from '#manager/allocator/address-counters.ts';
import type { UsageCounters } from '#manager/leader/usage-counters.ts';
import type { StoreView } from '#manager/store/view.ts';
import { assert } from '#proto/base/assert.ts';
import { parseCidrAddress } from '#proto/base/ip.ts';
import { NodeCounters } from '#scheduler/node-counters.ts';

/** Asserts that counters updated by events equal new ones that count all stored tasks. */
export function checkUsageCounters(updated: UsageCounters, view: StoreView): void {
  const nodes = new NodeCounters((id, version) => view.revision(id, version));
  const addresses = new AddressCounters();
  const tasks = [...view.tasks.all()];
  for (const task of tasks) {
    nodes.update(undefined, { ...task, state: task.status.state });
    addresses.update(undefined, task);
  }
  const nodeIds = [...view.nodes.all()].map(({ id }) => id);
  for (const id of [...nodeIds, ...view.tasks.nodeIds()]) {
    const [actual, expected] = [updated.nodes.of(id), nodes.of(id)];
    assert(isDeepStrictEqual(actual, expected), `node ${id}: is ${show(actual)}, expected ${show(expected)}`);
  }
  for (const { networks } of tasks) {
    for (const { networkId, addresses: ofTask } of networks) {
      for (const text of ofTask) {
        const address = parseCidrAddress(text) ?? 0;
        const [actual, expected] = [updated.addresses.of(networkId), addresses.of(networkId)];
        assert(actual?.isHeld(address) === expected?.isHeld(address), `${text}: isHeld is right`);
        assert(actual?.wasHeld(address) === expected?.wasHeld(address), `${text}: wasHeld is right`);
      }
    }
  }
}

function show(value: unknown): string {
  return JSON.stringify(value, (_, inner: unknown) => (inner instanceof Map ? [...inner] : inner));
}
