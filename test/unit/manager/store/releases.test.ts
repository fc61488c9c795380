import test from 'ava';
import type { Change } from '#manager/store/changes.ts';
import { encodeTransaction, entryOfTransactions } from '#manager/store/log-entry.ts';
import { StoreMachine } from '#manager/store/machine.ts';
import { assert } from '#proto/base/assert.ts';
import { flag, since } from '#proto/convert/shape.ts';
import { decode } from '#proto/rpc/codec.ts';
import type { NetworkId, NodeId, SecretOrConfigId } from '#proto/types/ids.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { type NetworkSpec, PREDEFINED_LABEL } from '#proto/types/specs.ts';
import { engineVersionOf, isOlder, releaseOf, SHOAL_VERSION } from '#proto/types/version.ts';
import { openTestStore } from '../../../support/local-log.ts';
import { nodeRow } from '../leader/rows.ts';
import { putService, S1, S2, specOf } from './fixtures.ts';

const OLD = '0.1.0';
const HOUR_MS = 3_600_000;
const SECRET: Change = {
  kind: 'putSecret',
  secret: { id: 'f1' as SecretOrConfigId, spec: { name: 'password', data: Buffer.from('x') } },
};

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

function withContainer(container: Partial<ServiceSpec['task']['container']>): Change {
  const spec = specOf('web');
  return putService(S1, { ...spec, task: { container: { ...spec.task.container, ...container } } });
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
  await t.throwsAsync(store.update({ changes: [SECRET] }), {
    code: 'FAILED_PRECONDITION',
    message:
      'm1 cannot read secrets or configs: upgrade to Shoal 0.2.0 or later there first, or demote managers that will not return. Nothing was changed',
  });
  t.is(store.view().secrets.size, 0);
  await store.update({ changes: [withContainer({ env: ['A=1'] })] });
  await store.update({ changes: [putNode('m1', { release: SHOAL_VERSION, isManager: true })] });
  await store.update({ changes: [SECRET] });
  t.is(store.view().secrets.size, 1);
});

test('changes: services with new settings wait for the workers that are up', async (t) => {
  const { store } = openTestStore();
  await store.update({
    changes: [putNode('w1', { release: OLD }), putNode('w2', { release: OLD, isDown: true })],
  });
  await t.throwsAsync(store.update({ changes: [withContainer({ shmSize: 1e6 })] }), {
    message: /^w1 cannot read/,
  });
  await store.update({ changes: [{ kind: 'delete', table: 'node', id: 'w1' as NodeId }] });
  await t.notThrowsAsync(store.update({ changes: [withContainer({ shmSize: 1e6 })] }));
});

test('changes: a manager that is down for more than an hour is not waited for', async (t) => {
  const { store, clock } = openTestStore();
  const m1 = putNode('m1', { release: OLD, isManager: true, isDown: true });
  await store.update({ changes: [withDownSince(m1, clock.wallMs() - HOUR_MS + 1)] });
  await t.throwsAsync(store.update({ changes: [SECRET] }), { message: /^m1 cannot read/ });
  await store.update({ changes: [withDownSince(m1, clock.wallMs() - HOUR_MS)] });
  await t.notThrowsAsync(store.update({ changes: [SECRET] }));
});

test('changes: what older releases cannot read already can be changed when an old node joins', async (t) => {
  const { store } = openTestStore();
  await store.update({ changes: [withContainer({ shmSize: 1e6 }), SECRET] });
  await store.update({ changes: [putNode('m1', { release: OLD, isManager: true })] });
  await t.notThrowsAsync(store.update({ changes: [withContainer({ shmSize: 2e6 }), SECRET] }));
  const other = putService(S2, { ...specOf('job'), mode: { kind: 'global-job' } });
  await t.throwsAsync(store.update({ changes: [other] }), { message: /^m1 cannot read jobs/ });
});

test('changes: the leader is current before it has described its new release', async (t) => {
  const { store, log } = openTestStore();
  const leader = log.leadership().leader?.nodeId as NodeId;
  await store.update({ changes: [putNode(leader, { release: OLD, isManager: true })] });
  await t.notThrowsAsync(store.update({ changes: [SECRET] }));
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
  await store.update({ changes: [SECRET] });
  await t.throwsAsync(promote('w1'), {
    code: 'FAILED_PRECONDITION',
    message: /^w1 runs Shoal 0\.1\.0, which cannot read secrets or configs .* upgrade it to 0\.2\.0 or later/,
  });
  await t.notThrowsAsync(promote('w2'));
  await store.update({ changes: [{ kind: 'delete', table: 'secret', id: 'f1' }] });
  await t.notThrowsAsync(promote('w1'));
});

test('promotion: refused for a node whose release cannot read a network', async (t) => {
  const { store } = openTestStore();
  const network = { id: 'n1' as NetworkId, spec: { name: 'net', ipv6: true } };
  await store.update({ changes: [putNode('w1', { release: '0.2.0' }), { kind: 'putNetwork', network }] });
  const spec = { role: 'manager', availability: 'active' } as const;
  const promoted = store.update({ changes: [{ kind: 'setNodeSpec', nodeId: 'w1' as NodeId, spec }] });
  await t.throwsAsync(promoted, {
    code: 'FAILED_PRECONDITION',
    message: /cannot read IPv6 on overlay networks/,
  });
});

test('promotion: a bridge network of the swarm needs 0.4.0, but the predefined one does not', async (t) => {
  const promoteBeside = async (spec: NetworkSpec): Promise<unknown> => {
    const { store } = openTestStore();
    const network = { id: 'n1' as NetworkId, spec };
    await store.update({ changes: [putNode('w1', { release: '0.3.0' }), { kind: 'putNetwork', network }] });
    const promoted = { role: 'manager', availability: 'active' } as const;
    return await store.update({ changes: [{ kind: 'setNodeSpec', nodeId: 'w1' as NodeId, spec: promoted }] });
  };
  await t.throwsAsync(promoteBeside({ name: 'lan', driver: 'bridge' }), {
    message: /cannot read bridge and macvlan/,
  });
  await t.notThrowsAsync(
    promoteBeside({ name: 'bridge', driver: 'bridge', labels: { [PREDEFINED_LABEL]: 'true' } }),
  );
});

test('release: a field cannot need a later release than this one', (t) => {
  t.throws(() => since({ release: '999.0.0', what: 'jobs' }, flag), { message: /jobs/ });
});

test('log: only entries that older releases cannot read have a format that these refuse', (t) => {
  t.is(decode('LogEntry', entryOf(withContainer({ env: [] }))).format, 1);
  for (const change of [
    SECRET,
    withContainer({ mounts: [{ type: 'image', target: '/data' }] }),
    putService(S1, { ...specOf('job'), mode: { kind: 'global-job' } }),
  ]) {
    const { format, transactions } = decode('LogEntry', entryOf(change));
    t.is(format, 3);
    t.is(transactions[0]?.needs, '0.2.0');
  }
});

test('downgrade: log and snapshot are refused with the release that can read them', async (t) => {
  const message = (what: string): RegExp =>
    new RegExp(`^the ${what} of this manager needs Shoal 0\\.2\\.0 or later, and this is 0\\.1\\.0`);
  const machine = new StoreMachine();
  machine.apply([{ index: 1, term: 1, data: entryOf(withContainer({ env: [] })) }]);
  await t.notThrowsAsync(new StoreMachine({ release: OLD }).restore(machine.snapshot(), 1));
  const entries = [{ index: 2, term: 1, data: entryOf(SECRET) }];
  machine.apply(entries);
  t.throws(() => new StoreMachine({ release: OLD }).apply(entries), { message: message('log') });
  await t.throwsAsync(new StoreMachine({ release: OLD }).restore(machine.snapshot(), 2), {
    message: message('snapshot'),
  });
  await t.notThrowsAsync(new StoreMachine().restore(machine.snapshot(), 2));
});

test('promotion: refused for a node whose release cannot read the previous spec of a service', async (t) => {
  const { store } = openTestStore();
  await store.update({ changes: [withContainer({ shmSize: 1e6 })] });
  await store.update({ changes: [withContainer({}), putNode('w1', { release: OLD })] });
  const spec = { role: 'manager', availability: 'active' } as const;
  const promoted = store.update({ changes: [{ kind: 'setNodeSpec', nodeId: 'w1' as NodeId, spec }] });
  await t.throwsAsync(promoted, { message: /cannot read new settings of services/ });
});
