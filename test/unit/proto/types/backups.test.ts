import test from 'ava';
import { ShoalError } from '#proto/base/errors.ts';
import { REPOSITORY, RETENTION } from '#proto/types/settings/backup-types.ts';
import {
  type BackupSubject,
  chooseManagersBackup,
  chooseVolumeBackup,
  type StoredBackup,
  seriesTagsOf,
  subjectOf,
  tagsOf,
} from '#proto/types/volumes/backups.ts';
import { parseKeys, parsePassword, type SecretText } from '#proto/types/volumes/keys.ts';
import { backupModeOf } from '#proto/types/volumes/repository.ts';
import fc from '#test/support/fast-check.ts';

function secret(text: string | Uint8Array): SecretText {
  return { name: 'secret keys', data: Buffer.from(text) };
}

test('repository: folders, REST servers and S3 are accepted', (t) => {
  t.deepEqual(REPOSITORY.parse('/mnt/my backups/'), { kind: 'folder', location: '/mnt/my backups' });
  for (const text of ['rest:http://[::1]:8000/', 'rest:https://nas/shop'])
    t.is(REPOSITORY.parse(text)?.kind, 'rest');
  for (const text of ['s3:host/bucket', 's3://host/bucket/shop', 's3:http://host:9000/bucket'])
    t.is(REPOSITORY.parse(text)?.kind, 's3');
});

test('repository: credentials, other backends and incomplete addresses are refused', (t) => {
  const refused = [
    '',
    '/',
    'backups',
    '/a/../b',
    '/a\nb',
    'rest:nas',
    'rest:https://ann:pw@nas/',
    's3:key:pw@host/b',
  ];
  for (const text of [
    ...refused,
    's3:host',
    's3:https://host/',
    'sftp:nas:/b',
    'rclone:x:y',
    'rest:ftp://nas',
  ])
    t.is(REPOSITORY.parse(text), undefined, text);
});

test('retention: each period has one number from 1', (t) => {
  t.deepEqual(RETENTION.parse('last=3, daily=7'), { last: 3, daily: 7 });
  t.deepEqual(RETENTION.parse('all'), {});
  for (const text of ['', '7', 'last=0', 'last=-1', 'last=1,last=2', 'days=3', 'last=1,'])
    t.is(RETENTION.parse(text), undefined, text);
});

test('mode: stop, unless the volume has a command or names the mode', (t) => {
  const command = { 'shoal.backup.command': 'dump' };
  const labels = [{}, command, { ...command, 'shoal.backup.mode': 'stop' }, { 'shoal.backup.mode': 'live' }];
  t.deepEqual(labels.map(backupModeOf), ['stop', 'live', 'stop', 'live']);
});

test('keys: an environment file is read, for one kind of storage', (t) => {
  const text =
    '\ufeff# S3\r\nexport AWS_ACCESS_KEY_ID="a b"\r\n\r\nAWS_SECRET_ACCESS_KEY = c=d\nRESTIC_REST_USERNAME=ann';
  t.deepEqual(parseKeys(secret(text), 's3').env, { AWS_ACCESS_KEY_ID: 'a b', AWS_SECRET_ACCESS_KEY: 'c=d' });
  t.deepEqual(parseKeys(secret(text), 'rest').env, { RESTIC_REST_USERNAME: 'ann' });
});

test('keys: other variables are refused, and the error does not quote the secret', (t) => {
  for (const line of ['LD_PRELOAD=/hidden', 'RESTIC_PASSWORD_COMMAND=hidden', 'hidden']) {
    const { message } = t.throws(() => parseKeys(secret(`\n${line}`), 's3'), {
      message: /^secret keys, line 2/,
    });
    t.notRegex(message, /hidden/);
  }
});

test('password: is trimmed; an empty or binary one is refused', (t) => {
  t.is(parsePassword(secret('correct horse\r\n')), 'correct horse');
  t.throws(() => parsePassword(secret('\n')), { message: /is empty/ });
  t.throws(() => parsePassword(secret(Uint8Array.of(0xff, 1))), { message: /is binary/ });
});

test('any text: parsers accept or refuse it, and an accepted URL has no credentials', async (t) => {
  const words = fc.constantFrom(
    ...'rest: s3: http:// / a : @ = , last 1 AWS_ACCESS_KEY_ID " \n \0'.split(' '),
  );
  await fc.assert(
    fc.property(fc.string({ unit: words }), (text) => {
      const { kind = 'folder', location = '' } = REPOSITORY.parse(text) ?? {};
      t.true(kind === 'folder' || !location.includes('@'));
      t.true(Object.values(RETENTION.parse(text) ?? {}).every((count) => count >= 1));
      try {
        t.true(Object.keys(parseKeys(secret(text), 's3').env).every((name) => name.startsWith('AWS_')));
      } catch (error) {
        t.true(error instanceof ShoalError);
      }
    }),
  );
});

const CLUSTER = { clusterId: 'one', epoch: 1 };
const VOLUME = { name: 'data', uid: 'u1', generation: 2 };
const OWN = { ...CLUSTER, volume: VOLUME };

test('tags: give back their subject, and a series spans only the generations of one volume', (t) => {
  for (const subject of [OWN, CLUSTER]) t.deepEqual(subjectOf(tagsOf(subject)), subject);
  t.is(subjectOf(['nightly']), undefined);
  const isInSeries = (other: BackupSubject): boolean =>
    seriesTagsOf(OWN).every((tag) => tagsOf(other).includes(tag));
  t.true(isInSeries({ ...CLUSTER, volume: { ...VOLUME, generation: 3 } }));
  const earlier = { ...CLUSTER, volume: { ...VOLUME, uid: 'u0' } };
  t.deepEqual([CLUSTER, earlier, { ...OWN, clusterId: 'two' }, { ...OWN, epoch: 2 }].filter(isInSeries), []);
});

function stored(...subjects: BackupSubject[]): StoredBackup[] {
  return subjects.map((subject, at) => ({ ...subject, id: `abcdef0${at}`, atMs: at }));
}

test('restore of a volume: takes the newest of this cluster, and of another one only by id', (t) => {
  const backups = stored({ ...OWN, epoch: 0 }, { ...OWN, epoch: 2 }, { ...OWN, clusterId: 'two' }, CLUSTER);
  const choose = (backupId?: string, from = backups): string =>
    chooseVolumeBackup(
      from,
      { volume: 'data', ...(backupId && { backupId }) },
      { ...CLUSTER, repository: '/r' },
    ).id;
  t.deepEqual([choose(), choose('abcdef02'), choose('abcdef0199')], ['abcdef00', 'abcdef02', 'abcdef01']);
  t.throws(() => choose('abc'), { message: /several backups/ });
  t.throws(() => choose('abcdef03'), { message: /has no backup abcdef03 of volume data/ });
  t.throws(() => choose(undefined, backups.slice(1)), { message: /add --backup abcdef02$/ });
});

test('restore of the managers: takes the newest, unless several clusters share the repository', (t) => {
  t.is(chooseManagersBackup(stored(CLUSTER, CLUSTER, OWN), undefined, '/r').id, 'abcdef01');
  const shared = stored(CLUSTER, { clusterId: 'two', epoch: 0 });
  t.throws(() => chooseManagersBackup(shared, undefined, '/r'), {
    message: /--backup abcdef01 for cluster two/,
  });
  t.is(chooseManagersBackup(shared, 'abcdef00', '/r').clusterId, 'one');
});
