import test from 'ava';
import { checkVolumes } from '#deploy/machine/doctor/volumes.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { isGone } from '#proto/text/volumes.ts';
import { AT, outcome, volumeView } from './support.ts';

function findings(changes: Partial<VolumeView>): string[] {
  return checkVolumes([volumeView(changes)]).map(({ level, what }) => `${level}: ${what}`);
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

test('ls: a volume is gone when it has no data, user or copy', (t) => {
  const removed = volumeView({ Followed: false, Users: [], Outcomes: [outcome('remove')] });
  t.true(isGone(removed));
  t.false(isGone({ ...removed, Followed: true }));
  t.false(isGone({ ...removed, Users: volumeView({}).Users }));
  t.false(isGone({ ...removed, Copies: [{ Kind: 'aside', Node: 'w1' }] }));
});
