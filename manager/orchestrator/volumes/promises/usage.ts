import { NodeCounters, type NodeUsage } from '#scheduler/node-counters.ts';
import type { CountedNodes } from '#scheduler/node-loads.ts';
import { type StoreView, wholeOf } from '../../../store/view.ts';

/** Counts what the tasks of all projects use, without decoding one. Yields after each service. */
export function* usageCount(scoped: StoreView): Generator<undefined, CountedNodes> {
  const view = wholeOf(scoped);
  const nodes = new NodeCounters((id, version) => view.revision(id, version));
  for (const { id } of view.services.all()) {
    for (const task of view.tasks.lazyByService(id)) nodes.update(undefined, task);
    yield;
  }
  return { version: view.version, nodes };
}

/** Returns the usage with more on each node. */
export function usageWith({ version, nodes }: CountedNodes, moreOn: NodeCounters['of']): CountedNodes {
  return {
    version,
    nodes: { of: (id) => sumOf(nodes.of(id), moreOn(id)), antiAffinities: [...nodes.antiAffinities] },
  };
}

function sumOf(a: NodeUsage | undefined, b: NodeUsage | undefined): NodeUsage | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return {
    tasks: a.tasks + b.tasks,
    reserved: added(a.reserved, b.reserved),
    unreserved: added(a.unreserved, b.unreserved),
    hostPorts: added(a.hostPorts, b.hostPorts),
  };
}

function added(a: NodeUsage['reserved'], b: NodeUsage['reserved']): NodeUsage['reserved'] {
  if (b.size === 0) return a;
  const sums = new Map(a);
  for (const [name, amount] of b) sums.set(name, amount + (a.get(name) ?? 0));
  return sums;
}
