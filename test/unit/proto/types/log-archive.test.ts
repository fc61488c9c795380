import test from 'ava';
import { DAY_MS } from '#proto/base/duration.ts';
import { deletableOf, subjectOf, tagsOf } from '#proto/types/volumes/backups.ts';
import {
  batchOf,
  expiredBatchesOf,
  rangesOf,
  supersededOf,
  tagsOfBatch,
  withLogs,
} from '#proto/types/volumes/log-archive.ts';
import type { StoredBackup, StoredBatch } from '#proto/types/volumes/stored-backup.ts';

const CLUSTER = { clusterId: 'c', epoch: 1 };
const OF_DATA = { ...CLUSTER, volume: 'data' };

function backup(day: number, chainId = 'a'): StoredBackup {
  const mounts = [{ volume: 'data', target: '/odd, "path" 100%', subpath: 'x' }];
  return {
    ...{
      ...CLUSTER,
      id: `backup${day}`,
      atMs: day * DAY_MS,
      volume: { name: 'data', uid: 'u', generation: 1 },
    },
    moment: { beganAtMs: day * DAY_MS, volumes: ['data'] },
    base: { kind: 'postgres', chainId, image: 'postgres:18@sha256:0', dataPath: '/odd', mounts },
  };
}

function batch(number: number, fromDay: number, untilDay: number, chainId = 'a'): StoredBatch {
  const [fromMs, untilMs] = [fromDay * DAY_MS, untilDay * DAY_MS];
  return {
    ...OF_DATA,
    id: `${chainId}${number}-${untilDay}`,
    atMs: untilMs,
    chainId,
    number,
    fromMs,
    untilMs,
    lastFile: '1',
  };
}

function daysOf(backups: readonly StoredBackup[], batches: readonly StoredBatch[]): number[][] {
  return rangesOf(withLogs(backups, batches)).map(({ fromMs, untilMs }) => [
    fromMs / DAY_MS,
    untilMs / DAY_MS,
  ]);
}

test('log archive: tags keep a base and a batch, and a batch is no backup', (t) => {
  const [{ id: _id, atMs: _atMs, ...subject }, { id: _batchId, atMs: _batchMs, ...stored }] = [
    backup(1),
    batch(1, 0, 1),
  ];
  t.deepEqual(subjectOf(tagsOf(subject).join().split(',')), subject);
  t.deepEqual(batchOf(tagsOfBatch(stored)), stored);
  t.deepEqual([subjectOf(tagsOfBatch(stored)), batchOf(tagsOf(subject))], [undefined, undefined]);
});

test('log archive: a range begins with a backup, and ends at a missing batch or with its chain', (t) => {
  const batches = [batch(1, 0, 2), batch(2, 2, 4), batch(4, 5, 8), batch(1, 9, 12, 'b')];
  t.deepEqual(daysOf([backup(1), backup(3), backup(6), backup(10, 'b')], batches), [
    [1, 4],
    [6, 8],
    [10, 12],
  ]);
  t.deepEqual(daysOf([backup(4.5)], batches), [], 'a backup in a gap has no log');
  t.deepEqual(daysOf([backup(1)], batches.slice(1)), [], 'nor has one from before the first batch');
});

test('log archive: the longest snapshot of a batch replaces the others, whatever their times are', (t) => {
  const [short, long] = [{ ...batch(1, 0, 2), atMs: 9 * DAY_MS }, batch(1, 0, 3)];
  t.deepEqual(supersededOf([long, short, batch(2, 3, 4)], OF_DATA), [short]);
  t.deepEqual(supersededOf([long, short], { ...OF_DATA, epoch: 2 }), [], 'another line deletes nothing');
});

test('log archive: retention keeps seven days of log, and the backup before them', (t) => {
  const batches = Array.from({ length: 20 }, (_, day) => batch(day, day, day + 1));
  const backups = withLogs(
    [0.5, 5.5, 10.5, 15.5, 19.5].map((day) => backup(day)),
    batches,
  );
  const nowMs = 20 * DAY_MS;
  const deleted = deletableOf(backups, backups.slice(0, -1), nowMs);
  t.deepEqual(
    deleted.map(({ id }) => id),
    ['backup0.5', 'backup5.5', 'backup15.5'],
  );
  const expired = expiredBatchesOf({ backups, batches }, OF_DATA, nowMs);
  t.deepEqual(expired, batches.slice(0, 10));
  const left = backups.filter((each) => !deleted.includes(each));
  t.deepEqual(daysOf(left, batches.slice(10)), [[10.5, 20]]);
  t.deepEqual(expiredBatchesOf({ backups, batches }, OF_DATA, 28 * DAY_MS), batches);
});
