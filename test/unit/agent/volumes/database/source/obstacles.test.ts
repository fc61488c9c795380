import test from 'ava';
import { claimObstacleIn, obstacleIn } from '#agent/volumes/database/source/postgres/obstacles.ts';

const OWN = { name: 'shoal.included', value: 'on', isOwn: true };

function obstacleWith(version: number, entries: readonly object[] = [OWN]): string | undefined {
  const settings = { server_version_num: String(version), fsync: 'on', synchronous_commit: 'on' };
  return claimObstacleIn({ settings, entries }, { hba: false, config: false });
}

test('PostgreSQL: releases from before May 2025 get no claim', (t) => {
  t.is(obstacleWith(160008), 'PostgreSQL 16.8 may confirm commits without waiting: upgrade to 16.9 or later');
  for (const version of [150012, 170004]) t.regex(obstacleWith(version) ?? '', /upgrade/);
  for (const version of [150013, 160009, 170005, 180000, 190000]) t.is(obstacleWith(version), undefined);
});

test("PostgreSQL: the user's synchronous_standby_names is harmless only if empty, and read before Shoal's", (t) => {
  const entry = (value: string): object => ({ name: 'synchronous_standby_names', value, file: '/pg.conf' });
  t.is(obstacleWith(180000, [entry(''), OWN]), undefined);
  for (const entries of [
    [entry('mine'), OWN],
    [OWN, entry('')],
  ])
    t.regex(obstacleWith(180000, entries) ?? '', /^synchronous_standby_names is set in \/pg.conf/);
});

test('PostgreSQL: an extension with its own kind of log records is an obstacle', (t) => {
  const obstacle = obstacleIn({ ownRecords: 'orioledb' }, { hba: false, config: false });
  t.regex(obstacle ?? '', /^the extension orioledb writes/);
});
