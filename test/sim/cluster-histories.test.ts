import test, { type ExecutionContext } from 'ava';
import { seedHasVolumes, simulateCluster } from '../support/sim/cluster/simulate-cluster.ts';
import { simulateDeployments } from '../support/sim/deployments/simulate-deployments.ts';
import { replayCommand } from '../support/sim/main-args.ts';
import { simulateMemory } from '../support/sim/memory/simulate-memory.ts';
import { sized } from '../support/suite.ts';

/* The short forms take about a minute of processor time together. */

const SIMULATIONS = { cluster: simulateCluster, deployments: simulateDeployments, memory: simulateMemory };
/** In these histories a node's clock is behind while a crashing version is observed. */
const SLOW_CLOCK_SEEDS = [71, 92, 98];
/** In this history the leader begins and ends the reset of a volume in one transaction. */
const INSTANT_RESET_SEED = 40;

function seedsTo(last: number): number[] {
  return Array.from({ length: last }, (_, at) => at + 1);
}

async function checkHistories(
  t: ExecutionContext,
  kind: keyof typeof SIMULATIONS,
  seeds: readonly number[],
): Promise<void> {
  t.timeout(25 * 60_000);
  for (const seed of seeds) {
    const { violation } = await SIMULATIONS[kind]({ seed });
    t.is(violation, undefined, `again: ${replayCommand({ seed, kind })}`);
  }
}

test.serial(
  'clusters: after any commands and faults, they become what their users asked for',
  checkHistories,
  'cluster',
  seedsTo(sized({ short: 6, full: 1000 })).filter((seed) => !seedHasVolumes(seed)),
);

test.serial(
  'volumes: after any commands and faults, no write is lost, and no volume has two writers',
  checkHistories,
  'cluster',
  sized({ short: [...seedsTo(16), INSTANT_RESET_SEED], full: seedsTo(1000) }).filter(seedHasVolumes),
);

test.serial(
  'deployments: whatever fails, a stack ends wholly new or wholly old, and the result tells which',
  checkHistories,
  'deployments',
  sized({ short: [...seedsTo(3), ...SLOW_CLOCK_SEEDS], full: seedsTo(100) }),
);

test.serial(
  'memory: no task is put where it does not fit while an allowed node has room, and measurements move none back and forth',
  checkHistories,
  'memory',
  seedsTo(sized({ short: 2, full: 200 })),
);
