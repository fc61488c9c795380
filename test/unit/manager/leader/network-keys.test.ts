import test from 'ava';
import { encryptionFor, Networks } from '#manager/control/networks.ts';
import { ROTATION_MS, rotateNetworkKeys } from '#manager/leader/network-keys.ts';
import type { Change } from '#manager/store/changes.ts';
import type { StoreView } from '#manager/store/view.ts';
import { nullLog } from '#proto/base/log.ts';
import { Mutex } from '#proto/base/mutex.ts';
import { seededRandom } from '#proto/base/random.ts';
import { type EncryptionMode, newEncryption, sendingKeyOf } from '#proto/types/encryption.ts';
import type { AttachmentId, NetworkId, NodeId } from '#proto/types/ids.ts';
import { openTestStoreWith } from '../../../support/local-log.ts';
import { settlePromises } from '../../../support/virtual-clock.ts';
import { clusterRow, nodeRow } from './rows.ts';

const random = seededRandom(7);

function nodeWith(id: string, ...encryptionModes: EncryptionMode[]): Change {
  const { description, ...node } = nodeRow(id);
  return {
    kind: 'putNode',
    node: { ...node, ...(description && { description: { ...description, encryptionModes } }) },
  };
}

function network(id: string, mode: EncryptionMode, atMs = 0): Change {
  const encryption = newEncryption(mode, atMs, random);
  return { kind: 'putNetwork', network: { id: id as NetworkId, spec: { name: id }, encryption } };
}

function keysOf(view: StoreView, id: string): (string | undefined)[] {
  const { encryption } = view.networks.get(id as NetworkId) ?? {};
  return encryption === undefined ? [] : encryption.keys.map(({ secret }) => secret);
}

test('mode: the kernel encrypts only if every node that can take part has ESP', async (t) => {
  const modeOf = async (...nodes: Change[]): Promise<string | undefined> => {
    await using opened = await openTestStoreWith([{ kind: 'putCluster', cluster: clusterRow() }, ...nodes]);
    const spec = { name: 'x', options: { encrypted: '' } };
    return encryptionFor(opened.store.view(), spec, 0, random)?.mode;
  };
  t.is(await modeOf(nodeWith('a', 'esp', 'userspace'), nodeWith('old')), 'esp');
  t.is(await modeOf(nodeWith('a', 'esp', 'userspace'), nodeWith('b', 'userspace')), 'userspace');
  await t.throwsAsync(modeOf(nodeWith('old')), { message: /no node can encrypt it/ });
});

test('keys: networks that the kernel encrypts share them', async (t) => {
  await using opened = await openTestStoreWith([
    { kind: 'putCluster', cluster: clusterRow() },
    nodeWith('a', 'esp'),
    network('first', 'esp'),
  ]);
  const view = opened.store.view();
  const second = encryptionFor(view, { name: 'second', options: { encrypted: '' } }, 0, random);
  t.deepEqual(
    second?.keys.map(({ secret }) => secret),
    keysOf(view, 'first'),
  );
  t.is(encryptionFor(view, { name: 'plain' }, 0, random), undefined);
});

test('rotation: after 12 hours nodes send with the next key, once all of them have it', async (t) => {
  await using opened = await openTestStoreWith([
    { kind: 'putCluster', cluster: clusterRow() },
    nodeWith('a', 'userspace'),
    {
      kind: 'putAttachment',
      attachment: {
        id: 'c/secure' as AttachmentId,
        networkId: 'secure' as NetworkId,
        nodeId: 'a' as NodeId,
        names: [],
        address: '10.0.1.5/24',
      },
    },
  ]);
  const { store, clock } = opened;
  await store.update({ changes: [network('secure', 'userspace', clock.wallMs())] });
  const first = keysOf(store.view(), 'secure');
  const created = store.view().networks.get('secure' as NetworkId)?.version ?? 0;
  const applied = new Map([['a' as NodeId, created - 1]]);
  const term = new AbortController();
  const modules = { store, clock, random, log: nullLog, appliedVersions: () => applied };
  const done = rotateNetworkKeys(modules, term.signal);
  const pass = async (ms: number): Promise<(string | undefined)[]> => {
    for (let passed = 0; passed < ms; passed += ms / 10) {
      await clock.advance(ms / 10);
      await settlePromises();
    }
    return keysOf(store.view(), 'secure');
  };
  t.deepEqual(await pass(ROTATION_MS - 120_000), first);
  t.deepEqual(await pass(600_000), first, 'a node does not have the first keys yet');
  applied.set('a' as NodeId, created);
  const second = await pass(120_000);
  t.deepEqual(second.slice(0, 2), first.slice(1));
  t.false(first.includes(second[2]));
  const { encryption } = store.view().networks.get('secure' as NetworkId) ?? {};
  t.is(encryption && sendingKeyOf(encryption)?.secret, first[2]);
  t.deepEqual(await pass(2 * ROTATION_MS), second, 'the node has not applied the rotation');
  const networks = new Networks({ store, clock, random, mutex: new Mutex() });
  applied.set('a' as NodeId, Number.POSITIVE_INFINITY);
  const third = await pass(120_000);
  t.deepEqual(await pass(120_000), third);
  await networks.rotateKeys('secure');
  t.deepEqual((await pass(120_000)).slice(0, 2), third.slice(1), 'a user asked for a rotation');
  term.abort(new Error('another manager leads'));
  await done;
});
