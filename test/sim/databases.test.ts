import test from 'ava';
import { testSeeds } from '../support/seeds.ts';
import { simulateDatabase } from '../support/sim/databases/simulate-database.ts';
import { sized } from '../support/suite.ts';

test('databases: whatever fails, and whenever, "no loss" loses no confirmed commit', async (t) => {
  t.timeout(25 * 60_000);
  let failovers = 0;
  for (const seed of testSeeds(sized({ short: 2, full: 40 }))) {
    const { violation, losslessFailovers } = await simulateDatabase({ seed });
    t.is(violation, undefined, `seed ${seed}`);
    failovers += losslessFailovers;
  }
  t.true(failovers > 0);
});
