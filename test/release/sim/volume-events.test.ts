import test from 'ava';
import { simulateCluster } from '../../support/sim/cluster/simulate-cluster.ts';
import { VOLUME_EVENTS } from '../../support/sim/volumes/steps.ts';

const SEEDS = 8;

for (const event of VOLUME_EVENTS)
  test.serial(`${event}: volumes lose nothing needlessly, and report what they lose`, async (t) => {
    t.timeout(10 * 60_000);
    for (let seed = 1; seed <= SEEDS; seed++) {
      const lines: string[] = [];
      const { violation } = await simulateCluster({ seed, event, tell: (line) => lines.push(line) });
      t.is(violation, undefined, `seed ${seed}:\n${lines.join('\n')}`);
    }
  });
