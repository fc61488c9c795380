import test from 'ava';
import { expiringAsides } from '#agent/volumes/plan/next-change.ts';
import { SELF } from '#test/support/agent-tasks.ts';
import { dataOf, OTHER, operationOf, stampOf, volumeOf } from '#test/support/volumes/assigned-volumes.ts';
import { NodeLab } from './node-lab.ts';

/* The node that keeps the standby copy of another node's data. */

const DATA = dataOf(1, { nodeId: OTHER });
const copyOf = (id: number) => ({ id, nodeId: SELF.nodeId, atMs: 0 });

/** Fetches the copy of round `id`, while the managers know that of the round before. */
function fetchRound(lab: NodeLab, id: number): Promise<void> {
  const operation = operationOf('standby', 'replicate', { id, stamp: stampOf(1), standby: copyOf(id) });
  return lab.assign(volumeOf(DATA, { operation, ...(id > 1 && { standby: copyOf(id - 1) }) }));
}

for (const recorded of [2, 3])
  test(`a failover takes the copy that the managers have recorded, of round ${recorded}, also after a restart`, async (t) => {
    await using lab = new NodeLab();
    for (const id of [1, 2, 3]) await fetchRound(lab, id);
    await lab.restart();
    await lab.assign(volumeOf(dataOf(2, { standbyId: recorded })));
    t.deepEqual(await lab.rows(), [`from operation ${recorded}`]);
    t.like(await lab.disk.read('db'), {
      folder: { stamp: stampOf(2) },
      staging: undefined,
      standby: undefined,
    });
  });

test('a round that fails halfway leaves the last good copy', async (t) => {
  await using lab = new NodeLab();
  for (const id of [1, 2]) await fetchRound(lab, id);
  lab.runner = async ({ stagingPath }) => {
    lab.disk.files(stagingPath)?.set('rows', 'half');
    throw new Error('no space left');
  };
  await fetchRound(lab, 3);
  await lab.assign(volumeOf(dataOf(2, { standbyId: 2 })));
  t.deepEqual(await lab.rows(), ['from operation 2']);
});

test('the copy is deleted when another node has the next one, but set aside when this node starts empty', async (t) => {
  const rows = [];
  for (const next of [
    volumeOf(DATA, { standby: { ...copyOf(2), nodeId: 'node3' as never } }),
    volumeOf(dataOf(2, { state: 'new' })),
  ]) {
    await using lab = new NodeLab();
    await fetchRound(lab, 1);
    await lab.assign(volumeOf(DATA, { standby: copyOf(1) }));
    await lab.assign(next);
    t.is((await lab.disk.read('db')).standby, undefined);
    rows.push(await lab.rows());
  }
  t.deepEqual(rows, [[undefined], [undefined, 'from operation 1']]);
});

test('restored managers: a copy that they do not know stays, and is set aside if it is newer than the data', async (t) => {
  await using lab = new NodeLab();
  await fetchRound(lab, 1);
  await lab.assign(volumeOf(DATA, { standby: copyOf(1) }));
  await lab.assign(volumeOf({ ...DATA, isUnconfirmed: true }));
  t.truthy((await lab.disk.read('db')).standby);
  await lab.assign(volumeOf(dataOf(0, { nodeId: OTHER })));
  t.deepEqual(await lab.rows(), [undefined, 'from operation 1']);
});

test('restored managers: the copy that a move has left expires only beside newer, confirmed data', async (t) => {
  await using lab = new NodeLab();
  const local = {
    ...(await lab.disk.read('db')),
    asides: [{ path: '/a', generation: 2, sinceMs: 0, untilMs: 1 }],
  };
  const counts = [dataOf(1), dataOf(3, { isUnconfirmed: true }), dataOf(3)].map(
    (data) => expiringAsides({ self: SELF.nodeId, volume: volumeOf(data), local }).length,
  );
  t.deepEqual(counts, [0, 0, 1]);
});
