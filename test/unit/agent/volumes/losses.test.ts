import test from 'ava';
import { VolumeClaims } from '#agent/core/files/volume-claims.ts';
import { claimsOf } from '#agent/volumes/plan/claims.ts';
import type { WriteLoss } from '#proto/types/volumes/volume.ts';
import { assignmentsWith, dataOf, OTHER, stampOf, volumeOf } from '#test/support/volumes/assigned-volumes.ts';
import { NodeLab } from './node-lab.ts';

const LOSS: WriteLoss = {
  id: 7,
  kind: 'failover',
  nodeId: OTHER,
  nodeName: 'former',
  stamp: stampOf(1),
  group: ['db'],
  atMs: 2,
  fromMs: 1,
};
const after = (loss: WriteLoss) => volumeOf(dataOf(2, { nodeId: OTHER }), { losses: [loss], users: [] });

test('loss: the node marks the old folder, and keeps it for ever', async (t) => {
  await using lab = await new NodeLab().withData();
  await lab.assign(after(LOSS));
  t.like(lab.reported?.asides, [{ generation: 1, lossId: 7, untilMs: undefined }]);
  t.deepEqual(await lab.rows(), [undefined, 'orders']);
});

test('loss: an empty folder is kept, too', async (t) => {
  await using lab = new NodeLab();
  await lab.assign(volumeOf(dataOf(1, { state: 'new' })));
  await lab.assign(after(LOSS));
  t.like(lab.reported?.asides, [{ lossId: 7 }]);
});

test('loss: docker removes neither the volume nor the old folder before the acknowledgement', (t) => {
  const claims = new VolumeClaims({
    get: () => undefined,
    put: () => undefined,
    all: () => [],
    delete: () => undefined,
  });
  const removals = [
    () => claims.requireRemovable('db'),
    () => claims.requireRemovable('db.aside-1', { of: 'db', generation: 1 }),
  ];
  claims.replace(claimsOf(assignmentsWith(after(LOSS))));
  for (const remove of removals) t.throws(remove, { message: /shoal volume acknowledge db"/ });
  t.true(claims.keeps('db'));
  t.notThrows(() => claims.requireRemovable('db.aside-2', { of: 'db', generation: 2 }));
  claims.replace(claimsOf(assignmentsWith(after({ ...LOSS, isAcknowledged: true }))));
  for (const remove of removals) t.notThrows(remove);
});
