import test from 'ava';
import { lastCompletedIn } from '#agent/volumes/database/postgres/plan/positions.ts';

const SYSTEM = '7729076739095145571|1|0/2015F88|\n';

test("positions: the follower has completed the segment before its slot's", (t) => {
  const completed = (slot: string, size: string): unknown => lastCompletedIn(`${SYSTEM}${slot}\n${size}\n`);
  t.is(completed('physical|0/2015D30|1', '16MB'), '000000010000000000000001');
  t.is(completed('physical|0/D00000|1', '1MB'), '00000001000000000000000C');
  t.is(completed('physical|1/0|26', '1GB'), '0000001A0000000000000003');
  t.is(completed('||', '16MB'), undefined);
  t.is(lastCompletedIn('psql: error: connection refused\n'), undefined);
});
