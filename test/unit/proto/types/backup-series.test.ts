import test from 'ava';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '#proto/base/duration.ts';
import type { VolumeBackup } from '#proto/types/volumes/backup-state.ts';
import { deletableOf, type StoredBackup } from '#proto/types/volumes/backups.ts';
import { countSeries, lostBefore, recordAfter, withMissingCounted } from '#proto/types/volumes/series.ts';

/** One volume with `keep=last=3`: its repository, and the managers' record. */
class History {
  nowMs = 0;
  uid = 'u';
  isRequested = false;
  stored: StoredBackup[] = [];
  last: VolumeBackup | undefined;

  backUp(afterMs: number, times = 1, isRecorded = true): void {
    for (let count = 0; count < times; count++) {
      this.nowMs += afterMs;
      const atMs = this.nowMs;
      const volume = { name: 'data', uid: this.uid, generation: 1 };
      const written = { id: `b${atMs}`, atMs, clusterId: 'one', epoch: 1, volume };
      const listed = [...this.stored, written];
      const deletable = deletableOf(listed, listed.slice(0, -3), atMs);
      this.stored = listed.filter((each) => !deletable.includes(each));
      const series = countSeries(written, listed, deletable);
      if (isRecorded)
        this.last = recordAfter(this.last, { id: written.id, atMs, sizeBytes: 1, series }, this.isRequested);
    }
  }

  /** Returns how many lost backups a check reports. */
  check(): number {
    this.last = withMissingCounted(this.last as VolumeBackup, this.stored);
    return lostBefore(this.last);
  }
}

test('retention: every backup stays for 48 hours, whatever the label says', (t) => {
  const history = new History();
  history.backUp(15 * MINUTE_MS, 300);
  t.is(history.stored.length, 48 * 4);
});

test('retention: of a backup in each minute, the last 100 stay, and one of each quarter of an hour', (t) => {
  const history = new History();
  history.backUp(MINUTE_MS, 50 * 60);
  const times = [history.nowMs - 2 * DAY_MS, ...history.stored.map(({ atMs }) => atMs)];
  const gaps = times.slice(1).map((atMs, at) => atMs - (times[at] as number));
  t.is(Math.max(...gaps), 15 * MINUTE_MS);
  t.deepEqual(new Set(gaps.slice(-99)), new Set([MINUTE_MS]));
  t.true(history.stored.length <= 293);
  t.is(history.check(), 0);
});

test('series: a check misses an older backup until it is back', (t) => {
  const history = new History();
  history.backUp(DAY_MS, 6);
  const all = history.stored;
  history.stored = all.slice(1);
  t.is(history.check(), 1);
  history.stored = all;
  t.is(history.check(), 0);
});

test('series: the next backup hides no loss, which is then reported for a day', (t) => {
  const history = new History();
  history.backUp(HOUR_MS, 5);
  history.stored = [];
  history.backUp(HOUR_MS, 24);
  t.is(history.check(), 5);
  history.backUp(HOUR_MS);
  t.is(history.check(), 0);
});

test('series: a requested backup ends the report of a loss, but only after a check', (t) => {
  const history = new History();
  history.isRequested = true;
  history.backUp(HOUR_MS, 5);
  history.stored.shift();
  history.backUp(HOUR_MS, 2);
  history.stored.shift();
  t.is(history.check(), 2);
  history.backUp(HOUR_MS);
  t.is(history.check(), 0);
});

test('series: the deletions of a backup whose result was lost are no loss', (t) => {
  const history = new History();
  history.backUp(HOUR_MS, 10);
  history.backUp(3 * DAY_MS, 1, false);
  t.is(history.check(), 0);
  history.backUp(HOUR_MS);
  t.is(history.check(), 0);
});

test('series: a new volume of the same name begins to count anew', (t) => {
  const history = new History();
  history.backUp(HOUR_MS, 5);
  history.uid = 'other';
  history.backUp(HOUR_MS);
  t.is(history.check(), 0);
});
