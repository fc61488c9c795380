import test from 'ava';
import { newDeployment } from '#manager/deployments/control/deployments.ts';
import { prepareStack } from '#manager/deployments/control/prepare.ts';
import type { StoreEvent, StoreView } from '#manager/store/view.ts';
import { assert } from '#proto/base/assert.ts';
import { type Random, randomInt, seededRandom } from '#proto/base/random.ts';
import { newId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { testSeeds } from '#test/support/seeds.ts';
import { pick } from '#test/support/sim/cluster/random-specs.ts';
import { brokenRule, stackDifference } from '#test/support/sim/deployments/deployment-rules.ts';
import { RandomStacks, STACK } from '#test/support/sim/deployments/random-stacks.ts';
import { sized } from '#test/support/suite.ts';
import { SimulatedStack } from './simulated-stack.ts';

/* Histories without Raft and sessions, which are many times cheaper than those of test/sim.test.ts. */

/**
 * 10660: a rollback restores a job while its dependency is not healthy. 7378928: a service waits for a port that another
 * gives up. 4650209: a service rolls itself back to a port that a new one has.
 */
const FAILED_SEEDS = [10_660, 7_378_928, 4_650_209];
const HISTORIES = sized({ short: 2, full: 30 });
const EVENTS = 40;

test('random deployments, aborts and node failures: the stack ends wholly new or wholly old', (t) => {
  for (const seed of [...FAILED_SEEDS, ...testSeeds(HISTORIES)])
    t.notThrows(() => runHistory(seededRandom(seed), seed % 2 === 0), `SHOAL_TEST_SEED=${seed}`);
});

function runHistory(random: Random, ofNodes: boolean): void {
  const sim = checkedCluster(ofNodes);
  const stacks = new RandomStacks(random, false);
  for (let count = 0; count < EVENTS; count++) {
    const dice = random.next();
    if (dice < 0.15 || count === 0) submit(sim, stacks, random);
    else if (dice < 0.19) maybeAbort(sim, random);
    else if (dice < 0.3 && ofNodes) disturb(sim, random);
    else if (dice < 0.45) sim.advance(randomInt(random, 8_000));
    else for (let steps = randomInt(random, 5); steps >= 0; steps--) step(sim);
  }
  sim.node('b', { availability: 'active' });
  sim.nodeState('b', 'ready');
  sim.advance(600_000);
  assert(sim.view.deployments.unfinished.size === 0, 'all deployments have ended');
  assert(stackDifference(sim.view) === undefined, `${stackDifference(sim.view)}`);
}

function step(sim: SimulatedStack): void {
  sim.reconcile();
  sim.agentsStep();
}

function checkedCluster(ofNodes: boolean): SimulatedStack {
  const sim = new SimulatedStack();
  const { outcome } = sim;
  sim.outcome = (task, spec, taskStep) => {
    const tag = /:(bad|crash)/.exec(spec.container.image)?.[1];
    if (tag !== undefined) sim.actsAs.set(spec.container.image, tag);
    return outcome(task, spec, taskStep);
  };
  let before = sim.view;
  sim.invariant = (view) => {
    const broken = brokenRule(
      view,
      { version: view.version, events: eventsBetween(before, view) },
      { ofNodes },
    );
    assert(broken === undefined, `${broken}`);
    before = view;
  };
  return sim;
}

function eventsBetween(before: StoreView, after: StoreView): StoreEvent[] {
  return [
    ...[...after.services.all()].map((row) => ({ table: 'service', id: row.id, row }) as const),
    ...[...after.deployments.all()].map((row) => {
      const previous = before.deployments.get(row.id);
      return { table: 'deployment', id: row.id, row, ...(previous && { previous }) } as const;
    }),
  ];
}

function submit(sim: SimulatedStack, stacks: RandomStacks, random: Random): void {
  if (sim.view.deployments.unfinished.size >= 3) return;
  const prepared = prepareStack(sim.draft(), stacks.next(random.next() < 0.3), { random, nowMs: sim.nowMs });
  assert(prepared.problems?.length === 0, JSON.stringify(prepared.problems));
  sim.commit([...prepared.changes, newDeployment(sim.view, prepared, newId(random), sim.nowMs)]);
}

function maybeAbort(sim: SimulatedStack, random: Random): void {
  const unfinished = sim.view.deployments.unfinishedOf(STACK);
  if (unfinished.length === 0) return;
  const { id: deploymentId, status } = pick(random, unfinished);
  sim.commit([{ kind: 'setDeploymentStatus', deploymentId, status: { ...status, abortRequested: true } }]);
}

function disturb(sim: SimulatedStack, random: Random): void {
  const running = [...sim.view.tasks.all()].filter(({ status }) => status.state === TaskState.Running);
  const dice = random.next();
  if (dice < 0.5) sim.nodeState('b', pick(random, ['down', 'unknown', 'ready', 'ready'] as const));
  else if (dice < 0.75 || running.length === 0)
    sim.node('b', { availability: pick(random, ['drain', 'pause', 'active'] as const) });
  else sim.report(pick(random, running), { state: TaskState.Failed, error: 'killed' });
}
