import test from 'ava';
import { checkChanges } from '#test/support/builds/changes/cache-oracle.ts';

/* SHOAL_TEST_CHANGES sets the number of changes, and SHOAL_TEST_SEED the seed of the first build. */

const changes = Number(process.env['SHOAL_TEST_CHANGES'] ?? 200);
const firstSeed = Number(process.env['SHOAL_TEST_SEED'] ?? 1000);
/** About ten times what a change takes on an idle machine. */
const CHANGE_MS_MAX = 2000;
const START_MS_MAX = 120_000;

test('generated changes: no result is stale, and unaffected instructions are cached', async (t) => {
  t.timeout(START_MS_MAX + changes * CHANGE_MS_MAX);
  const findings: string[] = [];
  const opts = { firstSeed, changes, changesPerSeed: 10, daemons: 3, shrunkMax: 5 };
  const totals = await checkChanges(opts, (text) => findings.push(text));
  t.log(totals);
  t.is(findings.join('\n'), '');
  t.true(totals.changes >= changes && totals.built > changes / 2);
});
