import test from 'ava';
import { detailOf, failureKindOf, isHopeless } from '#agent/volumes/backup/failures.ts';
import { parseBackupLine, parseSnapshots } from '#agent/volumes/backup/output.ts';
import { configuredMountPoints } from '#agent/volumes/backup/prepare.ts';
import fc from '#test/support/fast-check.ts';

const REFUSED = 'Head "http://ann:***@127.0.0.1:1/config": dial tcp 127.0.0.1:1: connect: connection refused';
const QUESTION = '\nIs there a repository at the following location?\nrest:http://ann:***@timeout/';

test('errors of restic 0.14 and 0.18: only a repository that answers counts as missing', (t) => {
  const cases = [
    ['missing', `Fatal: unable to open config file: <config/> does not exist${QUESTION}`],
    [
      'missing',
      'Stat(<config/>) returned error, retrying after 1s: Stat: The specified bucket does not exist',
    ],
    ['unreachable', `Fatal: unable to open config file: client.Head: ${REFUSED}${QUESTION}`],
    ['unreachable', `Stat(<config/>) returned error, retrying after 2.6s: ${REFUSED}`],
    [
      'denied',
      `Fatal: unable to open config file: unexpected HTTP response (401): 401 Unauthorized${QUESTION}`,
    ],
    ['password', '{"message_type":"exit_error","code":12,"message":"Fatal: wrong password or no key found"}'],
    ['locked', 'unable to create lock in backend: repository is already locked exclusively by PID 7'],
    ['other', `Fatal: unable to open config file: stat: input/output error${QUESTION}`],
  ] as const;
  for (const [kind, stderr] of cases) t.is(failureKindOf(stderr), kind, stderr);
});

test('detail: has no credentials and no repetitions', (t) => {
  const retries = ['1s', '2.5s'].map((delay) => `Stat returned error, retrying after ${delay}: ${REFUSED}`);
  t.is(detailOf(retries.join('\n')), `Stat: ${REFUSED.replace('ann:***@', '')}`);
});

test('retries: are given up when their delay is long, or the server refuses the request', (t) => {
  const endings = ['860.4ms: EOF', '2.5s: EOF', '3.1s: EOF', '1m2s: EOF', '1s: 403 Forbidden (403)'];
  t.deepEqual(
    endings.map((ending) => isHopeless(`Save returned error, retrying after ${ending}`, 3_000)),
    [false, false, true, true, true],
  );
});

test('a lock that vanishes while restic reads it: ends the run at once, which is repeated as for any lock', (t) => {
  for (const cause of ['open /repository/locks/7a: no such file or directory', '<lock/7a> does not exist']) {
    const line = `Load(<lock/7a>, 0, 0) returned error, retrying after 552.3ms: ${cause}`;
    t.deepEqual([isHopeless(line, 3_000), failureKindOf(line)], [true, 'locked']);
  }
});

test('snapshots: are sorted by time across zones, without those of other programs', (t) => {
  const tags = ['shoal', 'cluster=one', 'epoch=0', 'managers'];
  const snapshots = [
    { id: 'a'.repeat(64), time: '2026-01-01T11:00:00.123456789Z', tags },
    { id: 'b'.repeat(64), time: '2026-01-01T12:00:00+02:00', tags },
    { id: 'c'.repeat(64), time: '2026-01-01T12:00:00Z' },
  ];
  t.deepEqual(
    parseSnapshots(JSON.stringify(snapshots)).map(({ id }) => id),
    ['bbbbbbbb', 'aaaaaaaa'],
  );
});

test('any JSON: is no backup and no summary', (t) => {
  fc.assert(
    fc.property(fc.json(), (text) => {
      t.deepEqual(parseSnapshots(`[${text}]`), []);
      t.is(parseBackupLine(text), undefined);
    }),
  );
});

test('mount points: are read from fstab and mount units, without the root and swap', (t) => {
  const fstab =
    '# nas:/old /old nfs\nUUID=1 / ext4 rw\n/swap none swap sw\n  nas:/b\t/mnt/my\\040nas/ nfs noauto\n';
  t.deepEqual(configuredMountPoints(fstab, ['[Mount]\nWhere=/srv/backups\n']), [
    '/mnt/my nas',
    '/srv/backups',
  ]);
});
