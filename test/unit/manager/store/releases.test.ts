import test from 'ava';
import type { Change } from '#manager/store/changes.ts';
import { encodeTransaction, entryOfTransactions } from '#manager/store/log-entry.ts';
import { StoreMachine } from '#manager/store/machine.ts';
import { whyUnreadable } from '#manager/store/releases.ts';
import { assert } from '#proto/base/assert.ts';
import { flag, since } from '#proto/convert/shape.ts';
import { decode } from '#proto/rpc/codec.ts';
import type { NodeId } from '#proto/types/ids.ts';
import {
  engineVersionOf,
  isOlder,
  PREVIOUS_VERSION,
  releaseOf,
  SHOAL_VERSION,
} from '#proto/types/version.ts';
import { openTestStore } from '../../../support/local-log.ts';
import { nodeRow } from '../leader/rows.ts';
import { putService, S1, specOf } from './fixtures.ts';

const OLD = PREVIOUS_VERSION;
const HOUR_MS = 3_600_000;
const OWNER = { id: 'socket/web', project: 'default' };
/** A change that the previous release cannot read. */
const MARKED: Change = { kind: 'putOwner', owner: { ...OWNER, maker: { name: 'ann' } } };
const UNMARKED: Change = { kind: 'putOwner', owner: OWNER };

interface NodeState {
  readonly release: string;
  readonly isManager?: boolean;
  readonly isDown?: boolean;
}

function putNode(name: string, { release, isManager = false, isDown = false }: NodeState): Change {
  const { description, ...row } = nodeRow(name);
  const manager = { raftId: 1, addr: '', raftAddr: '', reachability: 'reachable' } as const;
  const node = {
    ...row,
    ...(description && { description: { ...description, engine: { version: engineVersionOf(release) } } }),
    status: { state: isDown ? 'down' : 'ready' },
    ...(isManager && { manager }),
  } as const;
  return { kind: 'putNode', node };
}

function withDownSince(change: Change, sinceMs: number): Change {
  assert(change.kind === 'putNode', 'a node');
  return { ...change, node: { ...change.node, status: { state: 'down', sinceMs } } };
}

function entryOf(...changes: readonly Change[]): Uint8Array {
  return entryOfTransactions([encodeTransaction({ proposer: 1, serial: 1, atMs: 1, expects: [], changes })]);
}

test('release: is found in the engine version of a node and compared by number', (t) => {
  t.is(releaseOf(engineVersionOf('0.10.2')), '0.10.2');
  t.is(releaseOf('28.3.3'), undefined);
  t.true(isOlder('0.9.0', '0.10.0'));
  t.false(isOlder('0.10.0', '0.9.9'));
  t.false(isOlder('1.0.0', '1.0.0'));
});

test('changes: what an older manager cannot read is refused with its name, until it is upgraded', async (t) => {
  const { store } = openTestStore();
  await store.update({
    changes: [
      putNode('m1', { release: OLD, isManager: true, isDown: true }),
      putNode('m2', { release: SHOAL_VERSION, isManager: true }),
      putNode('w1', { release: OLD }),
    ],
  });
  await t.throwsAsync(store.update({ changes: [MARKED] }), {
    code: 'FAILED_PRECONDITION',
    message:
      'm1 cannot read the makers of tokens, invitations and sockets: upgrade to Shoal 0.7.0 or later there first, or demote managers that will not return. Nothing was changed',
  });
  t.is(store.view().owners.size, 0);
  await store.update({ changes: [UNMARKED] });
  await store.update({ changes: [putNode('m1', { release: SHOAL_VERSION, isManager: true })] });
  await store.update({ changes: [MARKED] });
  t.is(store.view().owners.size, 1);
});

test('changes: services with new settings wait for the workers that are up', async (t) => {
  const { store } = openTestStore();
  await store.update({
    changes: [putNode('w1', { release: OLD }), putNode('w2', { release: OLD, isDown: true })],
  });
  const needOf = () => ({ release: SHOAL_VERSION, what: 'new settings' });
  const refusal = () =>
    whyUnreadable({ changes: [putService(S1, specOf('web'))], atMs: 0 }, store.view(), undefined, needOf);
  t.regex(refusal()?.message ?? '', /^w1 cannot read new settings/);
  await store.update({ changes: [{ kind: 'delete', table: 'node', id: 'w1' as NodeId }] });
  t.is(refusal(), undefined);
});

test('changes: a manager that is down for more than an hour is not waited for', async (t) => {
  const { store, clock } = openTestStore();
  const m1 = putNode('m1', { release: OLD, isManager: true, isDown: true });
  await store.update({ changes: [withDownSince(m1, clock.wallMs() - HOUR_MS + 1)] });
  await t.throwsAsync(store.update({ changes: [MARKED] }), { message: /^m1 cannot read/ });
  await store.update({ changes: [withDownSince(m1, clock.wallMs() - HOUR_MS)] });
  await t.notThrowsAsync(store.update({ changes: [MARKED] }));
});

test('changes: what older releases cannot read already can be changed when an old node joins', async (t) => {
  const { store } = openTestStore();
  await store.update({ changes: [MARKED] });
  await store.update({ changes: [putNode('m1', { release: OLD, isManager: true })] });
  await t.notThrowsAsync(store.update({ changes: [MARKED] }));
  const other: Change = { kind: 'putOwner', owner: { ...OWNER, id: 'socket/db', maker: { name: 'ann' } } };
  await t.throwsAsync(store.update({ changes: [other] }), { message: /^m1 cannot read the makers/ });
});

test('changes: the leader is current before it has described its new release', async (t) => {
  const { store, log } = openTestStore();
  const leader = log.leadership().leader?.nodeId as NodeId;
  await store.update({ changes: [putNode(leader, { release: OLD, isManager: true })] });
  await t.notThrowsAsync(store.update({ changes: [MARKED] }));
});

test('promotion: refused for a node whose release cannot read the state', async (t) => {
  const { store } = openTestStore();
  const promote = (name: string): Promise<number> => {
    const nodeId = name as NodeId;
    const spec = { role: 'manager', availability: 'active' } as const;
    return store.update({ changes: [{ kind: 'setNodeSpec', nodeId, spec }] });
  };
  await store.update({
    changes: [putNode('w1', { release: OLD }), putNode('w2', { release: SHOAL_VERSION })],
  });
  await store.update({ changes: [MARKED] });
  await t.throwsAsync(promote('w1'), {
    code: 'FAILED_PRECONDITION',
    message: /^w1 runs Shoal 0\.6\.0, which cannot read the makers .* upgrade it to 0\.7\.0 or later/,
  });
  await t.notThrowsAsync(promote('w2'));
  await store.update({ changes: [{ kind: 'delete', table: 'owner', id: OWNER.id }] });
  await t.notThrowsAsync(promote('w1'));
});

test('release: a field cannot need a later release than this one', (t) => {
  t.throws(() => since({ release: '999.0.0', what: 'jobs' }, flag), { message: /jobs/ });
});

test('log: each entry names the oldest release that can read it', (t) => {
  const needsOf = (change: Change) => decode('LogEntry', entryOf(change)).transactions[0]?.needs;
  t.deepEqual([UNMARKED, MARKED].map(needsOf), [PREVIOUS_VERSION, SHOAL_VERSION]);
  const entries = [{ index: 1, term: 1, data: entryOf(UNMARKED) }];
  t.notThrows(() => new StoreMachine({ release: OLD }).apply(entries));
  t.throws(() => new StoreMachine({ release: '0.5.0' }).apply(entries), {
    message: /start that release again/,
  });
});

test('downgrade: log and snapshot are refused with the release that can read them', async (t) => {
  const message = (what: string): RegExp =>
    new RegExp(`^the ${what} of this manager needs Shoal ${SHOAL_VERSION} or later, and this is ${OLD}`);
  const machine = new StoreMachine();
  machine.apply([{ index: 1, term: 1, data: entryOf(UNMARKED) }]);
  await t.notThrowsAsync(new StoreMachine({ release: OLD }).restore(machine.snapshot(), 1));
  const entries = [{ index: 2, term: 1, data: entryOf(MARKED) }];
  machine.apply(entries);
  t.throws(() => new StoreMachine({ release: OLD }).apply(entries), { message: message('log') });
  await t.throwsAsync(new StoreMachine({ release: OLD }).restore(machine.snapshot(), 2), {
    message: message('snapshot'),
  });
  await t.notThrowsAsync(new StoreMachine().restore(machine.snapshot(), 2));
});
