import test from 'ava';
import { followedVolumesOf } from '#deploy/cli/volume/adoption.ts';
import { checkVolumes } from '#deploy/machine/doctor/volumes.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { isGone } from '#proto/text/volumes.ts';
import { AT, outcome, serviceWith, volumeView } from './support.ts';

const replicas = (Replicas: number) => ({ Replicated: { Replicas } });

function findings(changes: Partial<VolumeView>): string[] {
  return checkVolumes([volumeView(changes)], []).map(({ level, what }) => `${level}: ${what}`);
}

test('doctor: names a service whose data under the same name is not followed', (t) => {
  const Users = [
    { Service: 'other', ServiceID: 'id', Bound: false, Warning: 'service other has other data' },
  ];
  t.deepEqual(findings({ Users }), ['warning: service other has other data']);
});

test('doctor: names the copies that only a user deletes', (t) => {
  const Copies = [
    { Kind: 'stray', Node: 'w2' },
    { Kind: 'aside', Node: 'w3', Path: '/old' },
    { Kind: 'aside', Node: 'w4', Path: '/moved', Until: AT },
    { Kind: 'local', Node: 'w5' },
  ] as const;
  t.deepEqual(findings({ Copies }), [
    'warning: volume data has a stray copy on w2, which no task gets',
    'warning: volume data has a copy that w3 has set aside in /old, which no task gets',
  ]);
});

test('adoption: a volume is listed before and after the upgrade, until the operator opts in', (t) => {
  const services = [serviceWith(replicas(1), { Source: 'data' })];
  t.regex(checkVolumes([], services)[0]?.what ?? '', /will be adopted.*: data \(db\)$/);
  const [adopted, ...others] = checkVolumes([volumeView({ Adopted: true, OnNodeLoss: 'empty' })], services);
  t.regex(adopted?.what ?? '', /were adopted.*: data \(db\)$/);
  t.regex(adopted?.advice ?? '', /shoal swarm update --label-add shoal.volume.on-node-loss=wait/);
  t.deepEqual(others, []);
  t.deepEqual(findings({ Adopted: true, OnNodeLoss: 'wait' }), []);
  t.deepEqual(findings({ OnNodeLoss: 'empty', Settings: { 'shoal.volume.on-node-loss': 'empty' } }), []);
});

test('adoption: covers the named folders of a single replica, and those with the slot in the name', (t) => {
  const cache = { Source: 'cache', VolumeOptions: { Labels: { 'shoal.volume.follow': 'false' } } };
  const nfs = { Source: 'nfs', VolumeOptions: { DriverConfig: { Options: { device: ':/export' } } } };
  const mounts = [{ Source: 'data' }, { Source: 'part-{{.Task.Slot}}' }, {}, cache, nfs];
  t.deepEqual(followedVolumesOf(serviceWith(replicas(1), ...mounts)), ['data', 'part-1']);
  t.deepEqual(followedVolumesOf(serviceWith(replicas(2), ...mounts)), ['part-1', 'part-2']);
  t.deepEqual(followedVolumesOf(serviceWith({ Global: {} }, ...mounts)), []);
});

test('ls: a volume is gone when it has no data, user or copy', (t) => {
  const removed = volumeView({ Followed: false, Users: [], Outcomes: [outcome('remove')] });
  t.true(isGone(removed));
  t.false(isGone({ ...removed, Followed: true }));
  t.false(isGone({ ...removed, Users: volumeView({}).Users }));
  t.false(isGone({ ...removed, Copies: [{ Kind: 'aside', Node: 'w1' }] }));
});
