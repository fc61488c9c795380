/*
 * Histories of one service, whose versions are good, flaky or bad. Its nodes' clocks are off, and leaders change. What each
 * version does is known beforehand, and is the oracle for the exit status, the history and the targets of rollbacks.
 */
import { rolloutView } from '#manager/api/revisions/revisions.ts';
import { historyOf } from '#manager/deployments/history/history.ts';
import { rollbackTargetOf } from '#manager/deployments/history/rollback-target.ts';
import { type Random, randomInt, seededRandom } from '#proto/base/random.ts';
import type { Task } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { ControlledStack } from '../../unit/manager/deployments/history/controlled-stack.ts';
import { pick } from './cluster/random-specs.ts';

/** `once`: one task of one slot fails. `crash`: every task fails within the monitor period. `bad`: none starts. */
type Kind = 'good' | 'once' | 'crash' | 'bad';

const STEP_MS = 500;
const STEPS_MAX = 400;
const SKEWS_MS = [0, -3_000, 4_000, -20_000, 3_600_000, -3_600_000];

/** Returns what disagrees in the history with this seed; undefined if nothing does. */
export async function simulateVerdicts(seed: number): Promise<string | undefined> {
  const history = new History(seededRandom(seed));
  for (let version = 1; version <= 4; version++) {
    const wrong = await history.change(version);
    if (wrong !== undefined) return `version ${version}: ${wrong}`;
  }
  return history.checkAtEnd();
}

class History {
  readonly #random: Random;
  readonly #stack = new ControlledStack();
  readonly #replicas: number;
  /** By deployment. */
  readonly #exits: { readonly image: string; readonly isSuccess: boolean }[] = [];
  readonly #crashed = new Set<string>();
  readonly #crashesAtMs = new Map<string, number>();

  constructor(random: Random) {
    const { sim } = this.#stack;
    this.#random = random;
    this.#replicas = 2 + randomInt(random, 2);
    for (const node of sim.view.nodes.all()) sim.skewsMs.set(node.id, pick(random, SKEWS_MS));
    sim.outcome = (task, { container: { image } }, step) => {
      if (step === 'start' && image.includes(':bad')) return 'fails';
      return step === 'run' && this.#crashes(task, image) ? 'fails' : 'works';
    };
  }

  async change(version: number): Promise<string | undefined> {
    const [random, stack] = [this.#random, this.#stack];
    const kind = pick<Kind>(random, ['good', 'good', 'once', 'crash', 'bad']);
    const image = `web:${kind}-${version}`;
    const isTolerant = kind === 'once' || random.next() < 0.5;
    const update: ServiceSpec['update'] = {
      ...{ parallelism: randomInt(random, 3), maxFailureRatio: isTolerant ? 0.5 : 0 },
      failureAction: pick(random, ['rollback', 'rollback', 'pause', 'continue'] as const),
      order: pick(random, ['start-first', 'stop-first'] as const),
    };
    const task = { container: { image }, restart: { delayNs: 1e9 } };
    stack.fields.web = { mode: { kind: 'replicated', replicas: this.#replicas }, update, task };
    const byShoal = random.next() < 0.4;
    if (byShoal) stack.shoalDeploy(image, 0, 5_000);
    else await stack.dockerDeploy(image, 0);
    const isSuccess = this.#awaitExit(byShoal);
    if (isSuccess !== (kind === 'good' || kind === 'once'))
      return `${image} exits with success: ${isSuccess}`;
    const good = this.#exits.findLast((each) => each.isSuccess)?.image;
    this.#exits.push({ image, isSuccess });
    const goesBack = !isSuccess && good !== undefined && (byShoal || update.failureAction === 'rollback');
    return goesBack && stack.images !== good ? `went back to ${stack.images} instead of ${good}` : undefined;
  }

  checkAtEnd(): string | undefined {
    const { sim, images } = this.#stack;
    if (images === '') return undefined;
    this.#pass(randomInt(this.#random, 20));
    const shown = historyOf(sim.view, 'shop').map(({ result }) => result === 'succeeded');
    const exits = this.#exits.map(({ isSuccess }) => isSuccess);
    if (shown.join() !== exits.join()) return `the history says ${shown}, the exits ${exits}`;
    const expected = this.#exits.slice(0, -1).findLast(({ isSuccess }) => isSuccess)?.image;
    const target = expected && rollbackTargetOf(sim.view, 'shop').specs[0]?.task.container.image;
    return target === expected ? undefined : `a rollback restores ${target} instead of ${expected}`;
  }

  /** Waits as `shoal deploy` or `shoal service update` does. */
  #awaitExit(byShoal: boolean): boolean | undefined {
    const { sim } = this.#stack;
    for (let step = 0; step < STEPS_MAX; step++) {
      this.#pass(1);
      const { result } = sim.view.deployments.byStack('shop').at(-1)?.status ?? {};
      if (byShoal && result !== undefined) return result === 'succeeded';
      const seen = byShoal
        ? undefined
        : rolloutView(sim.view, this.#stack.service('web'), new URLSearchParams(), sim);
      if (seen?.Result !== undefined) return seen.Result === 'succeeded' && seen.RolledBack === undefined;
    }
    return undefined;
  }

  #pass(steps: number): void {
    const { sim } = this.#stack;
    for (let step = 0; step < steps; step++) {
      if (this.#random.next() < 0.05) sim.changeLeader();
      sim.advance(STEP_MS);
    }
  }

  #crashes({ id }: Task, image: string): boolean {
    if (image.includes(':good') || this.#crashed.has(image)) return false;
    const { nowMs } = this.#stack.sim;
    if (!this.#crashesAtMs.has(id)) this.#crashesAtMs.set(id, nowMs + randomInt(this.#random, 4_000));
    if (nowMs < (this.#crashesAtMs.get(id) as number)) return false;
    if (image.includes(':once')) this.#crashed.add(image);
    return true;
  }
}
