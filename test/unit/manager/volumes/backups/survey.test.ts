import test from 'ava';
import { surveyBackup } from '#manager/volumes/backups/survey.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';
import { STAMP, volumeOn } from '#test/support/volume-rows.ts';
import { specOf } from '../../deployments/images/image-nodes.ts';
import { clusterRow, nodeRow } from '../../leader/rows.ts';

function nodeAt(name: string, host: string) {
  const { description, ...row } = nodeRow(name);
  return {
    kind: 'putNode',
    node: { ...row, ...(description && { description: { ...description, peerAddr: `${host}:7946` } }) },
  } as const;
}

test('survey of a backup: finds a worker that was promoted since, constraints on names, and newer backups', async (t) => {
  const task = {
    container: { image: 'db' },
    placement: { constraints: ['node.hostname == W1', 'node.hostname != w2'] },
  };
  await using opened = await openTestStoreWith([
    { kind: 'putCluster', cluster: clusterRow() },
    ...[nodeAt('w1', '192.0.2.1'), nodeAt('w2', '192.0.2.2'), volumeOn('w1')],
    { kind: 'putService', service: { id: 'db' as ServiceId, spec: specOf('db', '', { task }) } },
  ]);
  const backups = [STAMP.uid, 'earlier'].map((uid, at) => ({
    id: 'a',
    atMs: (at + 1) * 1_000,
    clusterId: 'cluster',
    epoch: 0,
    volume: { name: 'data', uid, generation: 1 },
  }));
  const { Nodes, Volumes } = await surveyBackup(opened.store.view(), backups, ({ host, port }) =>
    Promise.resolve(`${host}:${port}` === '192.0.2.2:2377' ? ('w2' as NodeId) : undefined),
  );
  t.like(Nodes, [
    { Name: 'w1', Responds: false, NamedBy: ['db'] },
    { Name: 'w2', Responds: true, NamedBy: [] },
  ]);
  t.deepEqual(
    Volumes.map(({ BackupAt = '' }) => Date.parse(BackupAt)),
    [1_000],
  );
});
