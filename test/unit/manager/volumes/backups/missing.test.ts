import test from 'ava';
import { managersBackupView } from '#manager/api/convert/backup-replies.ts';
import { usedRepositories } from '#manager/control/repository-checks.ts';
import { missingBackupProblems } from '#manager/observe/status/problems/missing-backups.ts';
import { lossesText } from '#manager/orchestrator/volumes/missing-backups.ts';
import { recoveryText, waysOutOf } from '#manager/orchestrator/volumes/recovery.ts';
import { markMissingBackups } from '#manager/volumes/backups/missing.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import type { StoredBackup } from '#proto/types/volumes/backups.ts';
import { repositoryAccessOf } from '#proto/types/volumes/repository.ts';
import { countSeries } from '#proto/types/volumes/series.ts';
import type { Volume, VolumeBackup } from '#proto/types/volumes/volume.ts';
import { openTestStoreWith, type TestStore } from '#test/support/local-log.ts';
import { operationOn, STAMP, volumeOn } from '#test/support/volume-rows.ts';
import { clusterRow } from '../../leader/rows.ts';

const CLUSTER = clusterRow();
const OWN = { clusterId: CLUSTER.id, epoch: 0, atMs: 100 };
const IMAGES = { ...OWN, id: 'i1', holdsImages: true };
const STATE = { ...OWN, id: 'm1', imagesId: 'i1' };
const DATA = { ...OWN, id: 'v1', volume: { name: 'data', ...STAMP } };
const NEWER = { ...DATA, id: 'v2', atMs: 200 };

function recorded(id: string, repository = '/r'): VolumeBackup {
  return { id, atMs: 100, sizeBytes: 1, repository };
}

function open(volume: Partial<Volume> = {}): Promise<TestStore> {
  const labels = { 'shoal.backup.repository': '/r', 'shoal.backup.password-secret': 'key' };
  return openTestStoreWith([
    {
      kind: 'putCluster',
      cluster: { ...CLUSTER, spec: { ...CLUSTER.spec, labels }, backup: { last: recorded('m1') } },
    },
    {
      kind: 'putSecret',
      secret: { id: 'key' as SecretOrConfigId, spec: { name: 'key', data: Buffer.from('horse') } },
    },
    volumeOn('w1', { lastBackup: recorded('v1'), ...volume }),
  ]);
}

/** Returns the summaries of the problems after a check. */
async function check(
  { store }: TestStore,
  stored: StoredBackup[] | (() => Promise<StoredBackup[]>),
): Promise<string[]> {
  const list = Array.isArray(stored) ? () => Promise.resolve(stored) : stored;
  await markMissingBackups(
    repositoryAccessOf(store.view()),
    { store, repositories: { list } },
    new AbortController().signal,
  );
  return missingBackupProblems({ view: store.view(), nowMs: 0 }).map(({ summary }) => summary);
}

test('missing backups: are problems and promised nowhere, until they are back', async (t) => {
  await using opened = await open();
  t.deepEqual(await check(opened, []), [
    'the last backup of the managers is missing',
    'volume data: its last backup is missing',
  ]);
  const view = opened.store.view();
  const volume = view.volumes.get('data') as Volume;
  t.is(recoveryText(view, volume, 0), 'no backup');
  t.notRegex(waysOutOf(view, volume), /volume restore/);
  t.is(managersBackupView(view.cluster)?.LastID, undefined);
  t.regex(lossesText(view, '/r') ?? '', /backup m1 of the managers, backup v1 of volume data/);
  t.deepEqual(await check(opened, [IMAGES, STATE, DATA]), []);
});

test('missing backups: an older one counts, too', async (t) => {
  const series = countSeries(NEWER, [DATA, NEWER], []);
  await using opened = await open({ lastBackup: { ...recorded('v2'), series } });
  t.deepEqual(await check(opened, [IMAGES, STATE, NEWER]), ['volume data: older backups are missing']);
  t.regex(lossesText(opened.store.view(), '/r') ?? '', /1 of the older backups of volume data/);
  t.deepEqual(await check(opened, [IMAGES, STATE, DATA, NEWER]), []);
});

test('missing backups: the images of the managers count', async (t) => {
  await using opened = await open();
  t.deepEqual(await check(opened, [STATE, DATA]), ['the last backup of the managers lacks its images']);
});

test('missing backups: an older one, or one of another cluster or volume, is no substitute', async (t) => {
  await using opened = await open();
  const others = [
    { ...NEWER, atMs: 50 },
    { ...NEWER, clusterId: 'other' },
    { ...NEWER, volume: { ...DATA.volume, uid: 'other' } },
  ];
  t.deepEqual(await check(opened, [IMAGES, STATE, ...others]), ['volume data: its last backup is missing']);
});

test('missing backups: a successor takes the place of one that retention has deleted, unless it is still written', async (t) => {
  await using idle = await open();
  await using busy = await open({ operation: operationOn('w1', { kind: 'backup' }) });
  for (const opened of [idle, busy]) t.deepEqual(await check(opened, [IMAGES, STATE, NEWER]), []);
  t.deepEqual(
    [idle, busy].map(({ store }) => store.view().volumes.get('data')?.lastBackup?.id),
    ['v2', 'v1'],
  );
});

test('missing backups: a listing that meets a deletion raises no alarm', async (t) => {
  await using opened = await open();
  const listings = [[], [IMAGES, STATE, NEWER]];
  t.deepEqual(await check(opened, () => Promise.resolve(listings.shift() ?? [])), []);
});

test('missing backups: one that is recorded during the listing is not judged by it', async (t) => {
  await using opened = await open();
  let number = 1;
  const list = async (): Promise<StoredBackup[]> => {
    await opened.store.update({
      expects: [],
      changes: [volumeOn('w1', { lastBackup: recorded(`v${++number}`) })],
    });
    return [STATE];
  };
  t.deepEqual(await check(opened, list), ['the last backup of the managers lacks its images']);
});

test('missing backups: the own repository of a volume without services is checked, apart from the others', async (t) => {
  await using opened = await open({
    users: [],
    labels: { 'shoal.backup.repository': '/own' },
    lastBackup: recorded('v1', '/own'),
  });
  t.deepEqual([...usedRepositories(opened.store.view()).keys()], ['/r', '/own']);
  t.deepEqual(await check(opened, [IMAGES, STATE]), []);
});
