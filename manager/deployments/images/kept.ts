import type { NodeImagesView } from '#proto/api/fleet.ts';
import { implement } from '#proto/api/routes.ts';
import { Limiter } from '#proto/base/limiter.ts';
import type { Route } from '#proto/http/router.ts';
import { json } from '#proto/http/types.ts';
import type { Node } from '#proto/types/objects.ts';
import type { Handlers } from '../../api/handlers.ts';
import { findNode } from '../../control/lookup.ts';
import { takesImageCalls } from '../plan/images/reachable.ts';
import { imagesOf, usedImages } from '../plan/images/uses.ts';
import { NodeCalls, type NodeCallsModules } from './node-calls.ts';

const ASK_MS_MAX = 30_000;
const ASKS_MAX = 8;

/**
 * Returns the images (`name@digest`) that services run now and that nodes keep, because no registry gives them without a login.
 * Each is on two nodes, so one node that does not answer hides none.
 */
export async function keptImagesInUse(modules: NodeCallsModules, signal: AbortSignal): Promise<string[]> {
  const view = modules.store.view();
  const services = [...view.services.all()].filter(({ pendingDelete }) => !pendingDelete);
  const used = [...new Set(services.flatMap(({ spec }) => imagesOf(spec.task)))].filter((image) =>
    image.includes('@'),
  );
  if (used.length === 0) return [];
  const kept = await keptByAny([...view.nodes.all()], modules, signal);
  return used.filter((image) => kept.has(digestOf(image))).sort();
}

export function nodeImagesRoute({ reads }: Handlers): Route {
  return implement(
    'GET /shoal/nodes/{id}/images',
    reads(async (view, { ref, signal }, manager) =>
      json(await imagesOfNode(findNode(view, ref), manager, signal)),
    ),
  );
}

/** Throws if the node does not respond. */
export async function imagesOfNode(
  node: Node,
  modules: NodeCallsModules,
  signal: AbortSignal,
): Promise<NodeImagesView> {
  const view = modules.store.view();
  const Used = [...usedImages(view).values()].flatMap(({ references }) => [...references]).sort();
  const own = new Set(await keptBy(node, modules, signal));
  const others = own.size === 0 ? [] : [...view.nodes.all()].filter(({ id }) => id !== node.id);
  const sole = own.difference(await keptByAny(others, modules, signal));
  return { Used, OnlyHere: Used.filter((image) => sole.has(digestOf(image))) };
}

/** Returns the digests that those of the nodes keep which respond. */
async function keptByAny(
  nodes: readonly Node[],
  modules: NodeCallsModules,
  signal: AbortSignal,
): Promise<Set<string>> {
  const asks = new Limiter(ASKS_MAX);
  const ask = (node: Node) => asks.run(() => keptBy(node, modules, signal).catch(() => []), signal);
  const kept = await Promise.all(nodes.filter(takesImageCalls).map(ask));
  signal.throwIfAborted();
  return new Set(kept.flat());
}

async function keptBy(
  node: Node,
  modules: NodeCallsModules,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { kept } = await new NodeCalls(modules).call(node, signal, (client, stop) =>
    client.keep({ copy: '' }, { signal: stop, timeoutMs: ASK_MS_MAX }),
  );
  return kept;
}

function digestOf(image: string): string {
  return image.replace(/^.*@/, '');
}
