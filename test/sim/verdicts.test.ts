import test from 'ava';
import { simulateVerdicts } from '../support/sim/verdicts.ts';
import { sized } from '../support/suite.ts';

test('verdicts: with skewed clocks and new leaders, exit status, history and rollbacks agree', async (t) => {
  t.timeout(20 * 60_000);
  for (let seed = 1; seed <= sized({ short: 15, full: 1_000 }); seed++)
    t.is(await simulateVerdicts(seed), undefined, `seed ${seed}`);
});
