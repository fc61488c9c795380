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
  const [calls, kept] = [new NodeCalls(modules), new Set<string>()];
  const nodes = [...view.nodes.all()].filter(takesImageCalls).values();
  const ask = async (): Promise<void> => {
    for (const node of nodes) {
      const asked = calls.call(node, signal, (client, stop) =>
        client.keep({ copy: '' }, { signal: stop, timeoutMs: ASK_MS_MAX }),
      );
      for (const digest of (await asked.catch(() => signal.throwIfAborted()))?.kept ?? []) kept.add(digest);
    }
  };
  await Promise.all(Array.from({ length: ASKS_MAX }, ask));
  return used.filter((image) => kept.has(image.replace(/^.*@/, ''))).sort();
}
