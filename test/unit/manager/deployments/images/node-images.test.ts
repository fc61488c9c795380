import test from 'ava';
import { imagesOfNode } from '#manager/deployments/images/kept.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';
import { service } from '#test/support/store-changes.ts';
import { dialerOf, putNode } from './image-nodes.ts';

const DIGEST = `sha256:${'a'.repeat(64)}`;
const IMAGE = `web:latest@${DIGEST}`;

/** Nodes that `kept` lacks do not respond. */
async function onlyOnWorker(kept: Readonly<Record<string, readonly string[]>>): Promise<readonly string[]> {
  await using opened = await openTestStoreWith([putNode('m1'), putNode('w'), service('web', [], IMAGE)]);
  const { store } = opened;
  const dialer = dialerOf('keep', async (node) => ({
    kept: kept[node] ?? (await Promise.reject(new Error('no response'))),
  }));
  const node = store.view().nodes.get('w' as NodeId) as Node;
  return (await imagesOfNode(node, { store, dialer }, new AbortController().signal)).OnlyHere;
}

test('images of a node: a copy counts only if its node confirms it', async (t) => {
  t.deepEqual(await onlyOnWorker({ w: [DIGEST], m1: [DIGEST] }), []);
  t.deepEqual(await onlyOnWorker({ w: [DIGEST], m1: [] }), [IMAGE]);
  t.deepEqual(await onlyOnWorker({ w: [DIGEST] }), [IMAGE]);
  await t.throwsAsync(onlyOnWorker({ m1: [] }), { message: 'no response' });
});
