import test from 'ava';
import { configuredMountPoints } from '#agent/core/linux/files/configured-mounts.ts';
import { detailOf, failureKindOf, isHopeless, retriedRequestIn } from '#agent/volumes/backup/failures.ts';
import { backupsIn, parseBackupLine, parseClaim, parseSnapshots } from '#agent/volumes/backup/output.ts';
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
    ['no-session', 'Fatal: unable to start the sftp session, error: read |0: file already closed'],
    ['no-session', 'subprocess ssh: @@@@@@\nFatal: unable to start the sftp session, error: EOF'],
    [
      'denied',
      'subprocess ssh: Permission denied (publickey).\nFatal: unable to start the sftp session, error: EOF',
    ],
    ['other', `Fatal: unable to open config file: stat: input/output error${QUESTION}`],
  ] as const;
  for (const [kind, stderr] of cases) t.is(failureKindOf(stderr), kind, stderr);
});

test('errors: an exit code of restic 0.17 and later counts before any words', (t) => {
  t.deepEqual(
    [10, 11, 12].map((code) => failureKindOf(REFUSED, code)),
    ['missing', 'locked', 'password'],
  );
});

test('errors: the words in addresses and file names decide nothing', (t) => {
  for (const cause of [
    'Put "https://a.r2.cloudflarestorage.com/fullstack-signature/7a": dial tcp: connection reset by peer',
    'Put https://storage.example/forbidden-full/7a: dial tcp: lookup signature.example: no such host',
    'client.PutObject: Please reduce your request rate.',
  ]) {
    const line = `Save(<data/7a>) returned error, retrying after 1s: ${cause}`;
    t.deepEqual([failureKindOf(line), isHopeless(line)], ['unreachable', false], cause);
  }
  t.is(failureKindOf('tree 4f6f: file "timeout" blob b313 not found in index'), 'damaged');
});

test('detail: has no credentials and no repetitions', (t) => {
  const retries = ['1s', '2.5s'].map((delay) => `Stat returned error, retrying after ${delay}: ${REFUSED}`);
  t.is(detailOf(retries.join('\n')), `Stat: ${REFUSED.replace('ann:***@', '')}`);
});

test('retries: are given up at once only if the server refuses the request, however long their delay is', (t) => {
  const lines = ['1m2s: EOF', '1s: 403 Forbidden (403)'].map(
    (ending) => `Save(<data/7a>) returned error, retrying after ${ending}`,
  );
  t.deepEqual(lines.map(isHopeless), [false, true]);
  t.deepEqual([...lines, 'Fatal: EOF'].map(retriedRequestIn), [
    'Save(<data/7a>)',
    'Save(<data/7a>)',
    undefined,
  ]);
});

test('claims of a check: are told apart in the words of restic 0.14 and 0.18', (t) => {
  const pack = '7a'.repeat(32);
  const lines = [
    `pack ${pack}: does not exist`,
    `pack ${pack}: unexpected file size: got 0, expected 2000252`,
    `Pack ID does not match, want ${pack}, got 6b41`,
    `pack ${pack} contains 2 errors: [blob b3d6: ciphertext verification failed]`,
    '  tree 4f6f: file "f1" blob b313 not found in index',
    `pack ${pack}: not referenced in any index`,
    'error: error loading index 4f6f: load <index/4f6f>: invalid data returned',
    'error: error loading index 4f6f: unexpected EOF',
  ];
  t.deepEqual(
    lines.map((line) => parseClaim(line)?.kind),
    ['absent', 'resized', 'suspect', 'suspect', 'incomplete', undefined, 'broken-index', undefined],
  );
});

test('a lock that vanishes while restic reads it: ends the run at once, which is repeated as for any lock', (t) => {
  for (const cause of ['open /repository/locks/7a: no such file or directory', '<lock/7a> does not exist']) {
    const line = `Load(<lock/7a>, 0, 0) returned error, retrying after 552.3ms: ${cause}`;
    t.deepEqual([isHopeless(line), failureKindOf(line)], [true, 'locked']);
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
    backupsIn(parseSnapshots(JSON.stringify(snapshots))).map(({ id }) => id),
    ['bbbbbbbb', 'aaaaaaaa'],
  );
});

test('any JSON: is no backup and no summary', async (t) => {
  await fc.assert(
    fc.property(fc.json(), (text) => {
      t.deepEqual(backupsIn(parseSnapshots(`[${text}]`)), []);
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

test('a restore from a damaged repository names the cause, not its consequences', (t) => {
  const consequences = ['a', 'b', 'c'].map(
    (name) => `ignoring error for /${name}: UtimesNano: no such file or directory`,
  );
  const cause = 'ignoring error for /a: ciphertext verification failed';
  const stderr = [cause, ...consequences, 'Fatal: There were 4 errors'].join('\n');
  t.deepEqual([failureKindOf(stderr), detailOf(stderr)], ['damaged', `${cause}; There were 4 errors`]);
  t.is(failureKindOf(consequences.join('\n')), 'other');
});
