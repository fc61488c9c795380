import test from 'ava';
import { StoreMachine } from '#manager/store/machine.ts';
import type { EventBatch } from '#manager/store/view.ts';
import { encode } from '#proto/rpc/codec.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { openTestStore } from '../../../support/local-log.ts';
import { N1, N2, putNode, putService, S1, specOf } from './fixtures.ts';

test('view: does not change when later entries are applied', async (t) => {
  const { store } = openTestStore();
  await store.update({ changes: [putNode(N1)] });
  const before = store.view();
  await store.update({ changes: [putNode(N2)] });
  t.is(before.nodes.size, 1);
  t.is(before.version, 1);
  t.is(store.view().nodes.size, 2);
  t.is(store.view().version, 2);
  t.is(store.view(), store.view(), 'the same view until something is applied');
});

test('draft: changes affect neither the store nor other drafts', async (t) => {
  const { store } = openTestStore();
  await store.update({ changes: [putNode(N1)] });
  const [draft, other] = [store.draft(), store.draft()];
  draft.apply(putNode(N2));
  t.is(draft.nodes.size, 2);
  t.is(draft.nodes.get(N2)?.version, 2, 'the version that the entry may get');
  t.is(draft.version, 1);
  t.is(other.nodes.size, 1);
  t.is(store.view().nodes.size, 1);
});

test('draft: a refused change throws and leaves the draft unchanged', async (t) => {
  const { store } = openTestStore();
  await store.update({ changes: [putService(S1, specOf('web'))] });
  const draft = store.draft();
  t.throws(() => draft.apply(putService('s2' as typeof S1, specOf('web'))), { code: 'CONFLICT' });
  t.is(draft.services.size, 1);
});

test('draft: can be changed while iterating over its rows', (t) => {
  const draft = openTestStore().store.draft();
  for (let i = 0; i < 100; i++) draft.apply(putNode(`n${i}` as NodeId));
  let seen = 0;
  for (const { id } of draft.nodes.all()) {
    seen++;
    draft.apply({ kind: 'delete', table: 'node', id });
  }
  t.is(seen, 100);
  t.is(draft.nodes.size, 0);
});

test('subscribe: calls back for each entry in order with the matching view, until unsubscribed', async (t) => {
  const { store, machine, log } = openTestStore();
  const seen: [number, number, number][] = [];
  const end = machine.subscribe(({ version, events }) =>
    seen.push([version, events.length, store.view().version]),
  );
  await store.update({ changes: [putNode(N1)] });
  log.append();
  await store.update({ changes: [putNode(N1), putNode(N2)] });
  end();
  await store.update({ changes: [putNode(N1)] });
  t.deepEqual(seen, [
    [1, 1, 1],
    [2, 0, 2],
    [3, 2, 3],
  ]);
});

test('apply: entries without data only change the version', (t) => {
  const { machine, log } = openTestStore();
  const before = machine.hash();
  log.append();
  t.is(machine.view().version, 1);
  t.is(machine.hash(), before);
});

test('apply: an index that is already applied fails an assertion', (t) => {
  const { machine, log } = openTestStore();
  log.append();
  t.throws(() => machine.apply([{ index: 1, term: 1, data: new Uint8Array() }]), {
    name: 'InvariantError',
  });
});

test('apply: an entry of a newer format is refused', (t) => {
  const { machine } = openTestStore();
  const data = encode('LogEntry', { format: 9 });
  t.throws(() => machine.apply([{ index: 1, term: 1, data }]), {
    code: 'INTERNAL',
    message: /format 9: this version of Shoal reads formats 1 to 3/,
  });
  t.is(machine.version, 0);
});

test('restore: replaces the state and emits the differences to subscribers', async (t) => {
  const [source, target] = [openTestStore(), openTestStore({ seed: 2 })];
  const shared = [putNode(N1), putNode(N2), putService(S1, specOf('web'))];
  await source.store.update({ changes: shared });
  target.machine.apply(source.log.entries);
  await source.store.update({ changes: [putNode(N2), { kind: 'delete', table: 'node', id: N1 }] });
  await source.store.update({ changes: [putNode('n3' as NodeId)] });
  const seen: EventBatch[] = [];
  target.store.subscribe((batch) => seen.push(batch));
  await target.machine.restore(source.machine.snapshot(), 3);
  t.is(target.machine.hash(), source.machine.hash());
  t.is(target.store.view().version, 3);
  t.deepEqual(
    seen.map(({ version, events }) => [
      version,
      events.map(({ id, row, previous }) => [id, !!previous, !!row]),
    ]),
    [
      [
        3,
        [
          ['n2', true, true],
          ['n3', false, true],
          ['n1', true, false],
        ],
      ],
    ],
  );
});

test('restore: a snapshot with another index than announced fails an assertion', async (t) => {
  const source = openTestStore();
  await source.store.update({ changes: [putNode(N1)] });
  const target = new StoreMachine();
  await t.throwsAsync(target.restore(source.machine.snapshot(), 7), { name: 'InvariantError' });
  t.is(target.version, 0);
});

test('snapshot: contains the state at the time when its first chunk is read', async (t) => {
  const { store, machine } = openTestStore();
  await store.update({ changes: [putNode(N1)] });
  const chunks = machine.snapshot();
  await store.update({ changes: [putNode(N2)] });
  const target = new StoreMachine();
  await target.restore(chunks, 2);
  t.is(target.hash(), machine.hash());
});
