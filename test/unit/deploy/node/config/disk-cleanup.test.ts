import test from 'ava';
import {
  checkCleanupSetting,
  cleanupMarks,
  type DiskCleanupSetting,
} from '#deploy/node/config/disk-cleanup.ts';

const GB = 1024 ** 3;

function marksInGb(setting: DiskCleanupSetting, diskGb: number): number[] {
  const { minFreeBytes, targetFreeBytes } = cleanupMarks(setting, diskGb * GB);
  return [minFreeBytes, targetFreeBytes].map((bytes) => Math.round(bytes / GB));
}

test('default marks: shares of a small disk, and sizes on a large one', (t) => {
  t.deepEqual(marksInGb({}, 100), [15, 20]);
  t.deepEqual(marksInGb({}, 4_000), [20, 27]);
});

test('marks are shares or sizes, and the target never lies below the mark', (t) => {
  t.deepEqual(marksInGb({ minFreeSpace: '30%' }, 1_000), [300, 400]);
  t.deepEqual(marksInGb({ targetFreeSpace: '4GB' }, 100), [3, 4]);
  t.deepEqual(marksInGb({ minFreeSpace: '10GB', targetFreeSpace: '2.5%' }, 1_000), [10, 25]);
  t.deepEqual(marksInGb({ minFreeSpace: '10GB', targetFreeSpace: '2.5%' }, 100), [10, 10]);
});

test('a malformed setting is refused with its key', (t) => {
  for (const minFreeSpace of ['101%', '%', '-1%', '1e1%', 'much', '', -1])
    t.throws(() => checkCleanupSetting({ minFreeSpace }), { message: /^disk-cleanup\.minFreeSpace is / });
  t.throws(() => checkCleanupSetting({ minFreeSpace: '20%', targetFreeSpace: '10%' }), {
    message: 'disk-cleanup.targetFreeSpace is 10%: at least minFreeSpace (20%) is expected',
  });
});
