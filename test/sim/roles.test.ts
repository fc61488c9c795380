import test from 'ava';
import { releaseTest, sized } from '#test/support/suite.ts';
import { findViolation } from '../support/sim/find-violation.ts';
import { replayCommand } from '../support/sim/main-args.ts';
import { simulateRoles } from '../support/sim/roles/simulate-roles.ts';

const HISTORIES = sized({ short: 3, full: 12 });
const FAILED_SEEDS = [
  // One of two managers is demoted while the other leaves.
  1_187_295,
  // A promoted node is killed before it has saved its certificate, and is then demoted.
  4_761_377,
  // A new manager is killed before it has a log, and is demoted and promoted before it starts again.
  5_000_155,
];

test('roles: after any role changes and faults, spec, certificate, vote and manager of each node agree', async (t) => {
  const sums = { commands: 0, kills: 0, leaves: 0 };
  for (const seed of [...Array.from({ length: HISTORIES }, (_, at) => at + 1), ...FAILED_SEEDS]) {
    const { violation, figures } = await simulateRoles({ seed });
    if (violation !== undefined) t.fail(`${violation}\nagain: ${replayCommand({ seed, kind: 'roles' })}`);
    for (const name of ['commands', 'kills', 'leaves'] as const) sums[name] += figures[name];
  }
  t.log(JSON.stringify(sums));
  t.true(sums.commands > 20 * HISTORIES && sums.kills > HISTORIES && sums.leaves > 0);
});

releaseTest(
  'planted bug found: a node accepts a certificate for another role than the latest one',
  async (t) => {
    const sign = /^progress/;
    const { seed, violation } = await findViolation({ sign, from: 48 }, (seed) =>
      simulateRoles({ seed, comparesRoles: false }),
    );
    t.log(`seed ${seed}: ${violation}`);
    t.regex(violation, sign);
  },
);
