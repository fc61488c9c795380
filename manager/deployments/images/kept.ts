import { Limiter } from '#proto/base/limiter.ts';
import type { Node } from '#proto/types/objects.ts';
import { takesImageCalls } from '../plan/images/reachable.ts';
import { imagesOf } from '../plan/images/uses.ts';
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
  const [calls, asks] = [new NodeCalls(modules), new Limiter(ASKS_MAX)];
  const ask = (node: Node): Promise<readonly string[]> =>
    calls
      .call(node, signal, (client, stop) =>
        client.keep({ copy: '' }, { signal: stop, timeoutMs: ASK_MS_MAX }),
      )
      .then(
        ({ kept }) => kept,
        () => [],
      );
  const nodes = [...view.nodes.all()].filter(takesImageCalls);
  const kept = new Set((await Promise.all(nodes.map((node) => asks.run(() => ask(node), signal)))).flat());
  signal.throwIfAborted();
  return used.filter((image) => kept.has(image.replace(/^.*@/, ''))).sort();
}
