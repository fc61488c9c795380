import test from 'ava';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { mount } from '../reporting-cluster.ts';
import { MINUTE_MS, OperatedCluster, REPOSITORY } from './operated-cluster.ts';

const OVERRUN = { error: 'any text', pauseMs: 10_000 };
const RAISED = { 'shoal.volume.pause-limit': '30s' };
const STANDBY = { 'shoal.volume.standby': '1m' };
const BACKUP = { ...REPOSITORY, 'shoal.backup.schedule': '* * * * *', 'shoal.backup.mode': 'pause' };

function inPause(labels: LabelMap, volumes = ['data']): OperatedCluster {
  const cluster = new OperatedCluster();
  cluster.database(volumes, labels);
  cluster.stall('finish');
  minutesUntilPause(cluster);
  return cluster;
}

function minutesUntilPause(cluster: OperatedCluster): number {
  let minutes = 0;
  for (; cluster.volume('data').operation?.step !== 'pause' && minutes < 1_000; minutes++)
    cluster.advance(MINUTE_MS);
  return minutes;
}

function warningOf({ view, nowMs }: OperatedCluster): string {
  const problem = findProblems({ view, nowMs }).find(({ kind }) => kind === 'pause-long');
  return problem ? `${problem.summary}: ${problem.cause}` : '';
}

for (const [kind, labels, advice] of [
  ['standby', STANDBY, /own replication/],
  ['backup', BACKUP, /a dump \(shoal.backup.command\)/],
] as const) {
  test(`${kind}: each overrun delays the next pause more, until one succeeds`, (t) => {
    const cluster = inPause(labels);
    const waits = [...Array(5).fill(OVERRUN), { pauseMs: 100 }, { error: 'any text' }, OVERRUN].map(
      (status) => {
        cluster.answer('data', status);
        return minutesUntilPause(cluster);
      },
    );
    t.deepEqual(waits, [5, 20, 80, 320, 360, 1, 1, 5]);
  });

  test(`${kind}: after an overrun, a raised limit begins one attempt at once`, (t) => {
    const cluster = inPause(labels);
    cluster.answer('data', OVERRUN);
    t.regex(warningOf(cluster), /reached the limit of 10 s.*the next attempt is at/);
    cluster.deploy('db', [mount('data', { ...labels, ...RAISED })]);
    t.is(minutesUntilPause(cluster), 0);
    cluster.answer('data', { error: 'no space left' });
    t.is(minutesUntilPause(cluster), 1);
  });

  test(`${kind}: status warns from half the pause limit on, and names the alternative`, (t) => {
    const cluster = inPause(labels);
    const after = (pauseMs: number): string => {
      minutesUntilPause(cluster);
      cluster.answer('data', { pauseMs });
      return warningOf(cluster);
    };
    t.regex(after(5_000), /volume data: .* took 5 s, and the limit is 10 s/);
    t.regex(after(0), advice);
    t.is(after(4_999), '');
  });
}

test('standby: an overrun delays all volumes of the pause, also those that have not reported it', (t) => {
  const cluster = inPause(STANDBY, ['data', 'wal']);
  cluster.answer('wal', OVERRUN);
  t.is(minutesUntilPause(cluster), 5);
});

test('backup: a mode without a pause ends the delay and the warning', (t) => {
  const cluster = inPause(BACKUP);
  cluster.answer('data', OVERRUN);
  cluster.database(['data'], { ...BACKUP, 'shoal.backup.mode': 'live' });
  cluster.advance(MINUTE_MS);
  t.deepEqual([cluster.outcomeOf('data', 'backup')?.failures, warningOf(cluster)], [0, '']);
});
