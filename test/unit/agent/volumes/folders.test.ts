import test from 'ava';
import { leaveVolumes } from '#agent/volumes/leave.ts';
import { SELF } from '#test/support/agent-tasks.ts';
import fc from '#test/support/fast-check.ts';
import { dataOf, OTHER, operationOf, stampOf, volumeOf } from '#test/support/volumes/assigned-volumes.ts';
import { NodeLab } from './node-lab.ts';

const DAY_MS = 24 * 3_600_000;
const MOVED_AWAY = volumeOf(dataOf(2, { nodeId: OTHER, movedFrom: SELF.nodeId }));

test('folders: a new volume is created with its labels, stamped and reported', async (t) => {
  await using lab = new NodeLab();
  await lab.assign(volumeOf(dataOf(1, { state: 'new' }), { labels: { a: '1' } }));
  t.deepEqual(lab.reported, { name: 'db', asides: [], folder: { stamp: stampOf(1), labels: { a: '1' } } });
});

for (const state of ['found', 'new'] as const)
  test(`folders: a folder that a user has filled keeps its files when it is stamped as ${state}`, async (t) => {
    await using lab = new NodeLab();
    lab.disk.use('db').set('rows', 'orders');
    await lab.assign(volumeOf(dataOf(1, { state })));
    t.deepEqual([lab.reported?.folder?.stamp, await lab.rows()], [stampOf(1), ['orders']]);
  });

for (const state of ['found', 'ready'] as const)
  test(`folders: a ${state} volume without a folder is not created`, async (t) => {
    await using lab = new NodeLab();
    await lab.assign(volumeOf(dataOf(1, { state })));
    t.deepEqual(await lab.disk.read('db'), { asides: [] });
  });

for (const [what, stamp] of [
  ['a reset', stampOf(2)],
  ['a deployment after a removal', stampOf(2, 'u2')],
] as const)
  test(`folders: ${what} sets the files aside and starts empty`, async (t) => {
    await using lab = await new NodeLab().withData();
    await lab.assign(volumeOf(dataOf(1, { state: 'new', stamp })));
    await lab.clock.advance(2 * DAY_MS);
    t.deepEqual([lab.reported?.folder?.stamp, await lab.rows()], [stamp, [undefined, 'orders']]);
  });

test('folders: a new swarm that has not heard of a stamped folder gets its files', async (t) => {
  await using lab = await new NodeLab().withData();
  await lab.assign(volumeOf(dataOf(1, { state: 'new', stamp: stampOf(1, 'u2') })));
  t.deepEqual([lab.reported?.folder?.stamp, await lab.rows()], [stampOf(1, 'u2'), ['orders']]);
});

test('folders: the source of a move keeps its copy for a day, also across a restart', async (t) => {
  await using lab = await new NodeLab().withData();
  await lab.assign(MOVED_AWAY);
  await lab.clock.advance(DAY_MS - 1_000);
  await lab.restart();
  await lab.assign(MOVED_AWAY);
  t.deepEqual(await lab.rows(), [undefined, 'orders']);
  await lab.clock.advance(1_000);
  t.deepEqual([await lab.rows(), lab.reports.at(-1)], [[undefined], []]);
});

for (const [what, volume] of [
  ['lack the volume', undefined],
  ['take it for the data', volumeOf(dataOf(1))],
] as const)
  test(`folders: the copy of a move does not expire while the managers ${what}`, async (t) => {
    await using lab = await new NodeLab().withData();
    await lab.assign(MOVED_AWAY);
    await lab.assign(volume);
    await lab.clock.advance(2 * DAY_MS);
    t.deepEqual(await lab.rows(), [undefined, 'orders']);
  });

test('folders: the copy of a move does not expire if a container still ran on it', async (t) => {
  await using lab = await new NodeLab().withData();
  lab.disk.setContainers('db', [{ id: 'c1', name: 'shell', isRunning: true, writes: true }]);
  await lab.assign(MOVED_AWAY);
  await lab.clock.advance(2 * DAY_MS);
  t.deepEqual(await lab.rows(), [undefined, 'orders']);
});

test('folders: a node that returns with an older generation stops its task, then sets the folder aside for good', async (t) => {
  await using lab = await new NodeLab().withData(['a']);
  await lab.assign(volumeOf(dataOf(2, { nodeId: OTHER })), ['a']);
  t.deepEqual([lab.executor.running(), await lab.rows()], [['a'], ['orders']]);
  await lab.clock.advance(2 * DAY_MS);
  t.deepEqual([lab.executor.running(), await lab.rows()], [[], [undefined, 'orders']]);
});

test('folders: an older generation with a mount point stays in place, and its task stops', async (t) => {
  await using lab = await new NodeLab().withData(['a']);
  lab.disk.mountAt('db');
  await lab.assign(MOVED_AWAY, ['a']);
  await lab.clock.advance(2 * DAY_MS);
  t.deepEqual([lab.executor.running(), await lab.rows()], [[], ['orders']]);
});

test('folders: managers that were restored from an older backup change nothing, and learn of the generation', async (t) => {
  await using lab = await new NodeLab().receive();
  await lab.assign(volumeOf(dataOf(2)));
  for (const data of [
    undefined,
    dataOf(1, { nodeId: OTHER }),
    dataOf(1, { state: 'new' }),
    dataOf(1, { state: 'found' }),
  ]) {
    await lab.assign(data && volumeOf(data));
    t.deepEqual([lab.reported?.folder?.stamp, await lab.rows()], [stampOf(2), ['from operation 1']]);
  }
});

test('staging: the commit promotes it after a restart, and sets an unstamped folder aside', async (t) => {
  await using lab = await new NodeLab().receive();
  lab.disk.use('db').set('rows', 'stray');
  await lab.restart();
  await lab.assign(volumeOf(dataOf(2)));
  t.deepEqual(await lab.rows(), ['from operation 1', 'stray']);
  t.like(lab.reported, { folder: { stamp: stampOf(2) }, asides: [{ generation: 0, untilMs: undefined }] });
});

test('staging: a complete folder survives a manager that is behind', async (t) => {
  await using lab = await new NodeLab().receive();
  await lab.restart();
  lab.runner = () => Promise.reject(new Error('the source refuses'));
  await lab.assign(undefined);
  await lab.assign(volumeOf(dataOf(1, { nodeId: OTHER }), { operation: operationOf('move', 'receive') }));
  await lab.assign(volumeOf(dataOf(2)));
  t.deepEqual([lab.work, await lab.rows()], [['move receive', 'move receive-rest'], ['from operation 1']]);
});

test('staging: a complete folder that no commit claims becomes an aside after ten minutes', async (t) => {
  await using lab = await new NodeLab().receive();
  await lab.assign(undefined);
  await lab.clock.advance(10 * 60_000);
  t.deepEqual([lab.reported?.asides.length, await lab.rows()], [1, [undefined, 'from operation 1']]);
});

test('staging: the folder of a failed move is not taken for the next move or a reset with the same stamp', async (t) => {
  await using lab = await new NodeLab().receive(1);
  await lab.receive(2);
  await lab.assign(volumeOf(dataOf(2, { state: 'new' })));
  await lab.assign(volumeOf(dataOf(2)));
  t.deepEqual(await lab.rows(), [undefined, 'from operation 1', 'from operation 2']);
});

test('staging: an incomplete folder is deleted when its operation has ended, but not before assignments arrive', async (t) => {
  await using lab = new NodeLab();
  await lab.assign(volumeOf(dataOf(1, { nodeId: OTHER }), { operation: operationOf('move', 'receive') }));
  await lab.restart();
  await lab.clock.advance(DAY_MS);
  t.truthy((await lab.disk.read('db')).staging);
  await lab.assign(undefined);
  t.deepEqual(await lab.disk.read('db'), { asides: [] });
});

test('leaving the swarm: keeps the data, sets a complete staging folder aside, and ends all claims', async (t) => {
  await using lab = await new NodeLab().withData();
  await lab.assign(volumeOf(dataOf(1), { operation: operationOf('restore', 'download') }));
  await lab.restart();
  await leaveVolumes(lab.disk, lab.clock);
  t.deepEqual([await lab.rows(), lab.disk.claims.size], [['orders', 'from operation 1'], 0]);
});

test('folders: no sequence of assignments without a removal or a clean move deletes files', async (t) => {
  const stamp = fc.record({ uid: fc.constantFrom('u1', 'u2'), generation: fc.integer({ min: 1, max: 3 }) });
  const nodeId = fc.constantFrom(SELF.nodeId, OTHER);
  const data = fc.record({ stamp, nodeId, state: fc.constantFrom('new', 'found', 'ready') });
  const operation = fc
    .tuple(
      fc.constantFrom('move', 'restore', 'backup'),
      fc.constantFrom('receive', 'stop', 'receive-rest'),
      fc.record({ id: fc.nat(2), stamp, nodeId }),
    )
    .map((args) => operationOf(...args));
  const row = fc.record({ data, operation }, { requiredKeys: [] });
  const events = fc.array(fc.oneof(row, row, fc.constantFrom('restart', 'absent', 'wait')), { maxLength: 8 });
  const property = fc.property(events, async (history) => {
    await using lab = await new NodeLab().withData();
    for (const event of history) {
      if (event === 'restart') await lab.restart();
      else if (event === 'wait') await lab.clock.advance(15 * 60_000);
      else await lab.assign(event === 'absent' ? undefined : volumeOf(undefined, event));
    }
    return (await lab.rows()).includes('orders');
  });
  await t.notThrowsAsync(fc.assert(property));
});
