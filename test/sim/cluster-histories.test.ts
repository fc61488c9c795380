import test, { type ExecutionContext } from 'ava';
import { seedHasVolumes, simulateCluster } from '../support/sim/cluster/simulate-cluster.ts';
import { simulateDeployments } from '../support/sim/deployments/simulate-deployments.ts';
import { replayCommand } from '../support/sim/main-args.ts';
import { simulateMemory } from '../support/sim/memory/simulate-memory.ts';
import { sized } from '../support/suite.ts';

const SIMULATIONS = { cluster: simulateCluster, deployments: simulateDeployments, memory: simulateMemory };
/** Every seed that has ever failed. The release check runs them. */
const FAILED_SEEDS = {
  // 40: a reset begins and ends in one transaction. 320: a task waits for a volume on a node that is at its limit of replicas.
  volumes: [40, 320],
  // 71, 92, 98: a node's clock is behind while a crashing version is observed. 93: a stop coincides with a rollback.
  // 6444262: the next leader's clock is ahead by more than the time of observation.
  deployments: [71, 92, 93, 98, 6_444_262],
  // 3670419: an update replaces a task that has just got its node.
  // 8229960: a power cut ends five tasks of a rebalanced service on one node.
  memory: [3_670_419, 8_229_960],
};

function failedSeeds(kind: keyof typeof FAILED_SEEDS): number[] {
  return sized({ short: [], full: FAILED_SEEDS[kind] });
}

function seedsTo(last: number): number[] {
  return Array.from({ length: last }, (_, at) => at + 1);
}

async function checkHistories(
  t: ExecutionContext,
  kind: keyof typeof SIMULATIONS,
  seeds: readonly number[],
): Promise<void> {
  t.timeout(25 * 60_000);
  for (const seed of new Set(seeds)) {
    const { violation } = await SIMULATIONS[kind]({ seed });
    t.is(violation, undefined, `again: ${replayCommand({ seed, kind })}`);
  }
}

test.serial(
  'clusters: after any commands and faults, they become what their users asked for',
  checkHistories,
  'cluster',
  seedsTo(sized({ short: 3, full: 40 })).filter((seed) => !seedHasVolumes(seed)),
);

test.serial(
  'volumes: after any commands and faults, no write is lost, and no volume has two writers',
  checkHistories,
  'cluster',
  [...seedsTo(sized({ short: 8, full: 160 })).filter(seedHasVolumes), ...failedSeeds('volumes')],
);

test.serial(
  'deployments: whatever fails, a stack ends wholly new or wholly old, and the result tells which',
  checkHistories,
  'deployments',
  [...seedsTo(sized({ short: 1, full: 15 })), ...failedSeeds('deployments')],
);

test.serial(
  'memory: no task is put where it does not fit while an allowed node has room, and measurements move none back and forth',
  checkHistories,
  'memory',
  [...seedsTo(sized({ short: 1, full: 10 })), ...failedSeeds('memory')],
);
