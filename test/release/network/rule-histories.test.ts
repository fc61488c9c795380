import test, { type ExecutionContext } from 'ava';
import { withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { Generator, type Step } from '#test/support/network-rules/generator.ts';
import { History } from '#test/support/network-rules/history.ts';
import { RulesLab } from '#test/support/network-rules/lab.ts';
import { FIRST_SEED } from '#test/support/seeds.ts';

const STEPS: readonly Step['kind'][] = [
  'rules',
  'move',
  'rules',
  'restart',
  'rules',
  'move',
  'restart',
  'rules',
];

function runHistory(t: ExecutionContext, seed: number, hasWireguard: boolean): Promise<void> {
  t.log(`replay with SHOAL_TEST_SEED=${FIRST_SEED}`);
  return withCluster(t, { managers: 1, workers: 2 }, async (cluster) => {
    if (hasWireguard) await cluster.shoal('m1', ['cluster', 'encrypt']);
    using lab = await RulesLab.open(cluster);
    const generator = new Generator(
      seed,
      Object.fromEntries(cluster.nodes.map(({ name, address }) => [name, address])),
    );
    const history = new History(lab, generator.world());
    await history.begin();
    for (const kind of STEPS) {
      const step = generator.step(history.world, kind);
      t.log(JSON.stringify(step));
      await history.take(step);
    }
    await history.followSuggestions();
    t.log(history.agreed);
    t.true(history.agreed.allowed > 0 && history.agreed.refused > 0);
  });
}

test.serial(
  'network rules: every connection agrees with the model, through changes, moves and restarts',
  (t) => runHistory(t, FIRST_SEED, false),
);

test.serial('network rules: every connection agrees with the model in a cluster with WireGuard', (t) =>
  runHistory(t, FIRST_SEED + 1, true),
);
