import { progressOf } from '#manager/deployments/plan/progress.ts';
import { keptDeployments } from '#manager/orchestrator/stacks.ts';
import { codeOf } from '#proto/base/errors.ts';
import { randomInt, seededRandom } from '#proto/base/random.ts';
import type { DeploymentResult } from '#proto/types/deployment.ts';
import { SimCluster } from '../cluster/cluster.ts';
import { ClusterFaults } from '../cluster/cluster-faults.ts';
import { checkEmpty, untilViolation } from '../cluster/simulate-cluster.ts';
import { brokenRule, stackDifference } from './deployment-rules.ts';
import { RandomStacks, STACK } from './random-stacks.ts';

export interface DeploymentHistoryReport {
  readonly seed: number;
  readonly violation: string | undefined;
  readonly figures: Readonly<Record<DeploymentResult | 'leader kills', number>>;
}

const STORM_MS = 25_000;
const PAUSE_MS_MAX = 10_000;
/** Rows of deployments are large. In the usual tiny parts they would take most of a history's time. */
const SMALL_ENTRIES = { entryBytesMax: 3_000, partBytes: 2_000 };

/**
 * Runs one history of a stack: a user submits good and bad versions, replaces and aborts them, while the leader is killed or
 * all nodes have faults. After each deployment the stack must be wholly new or wholly old, as its result says. Never throws.
 */
export async function simulateDeployments(opts: {
  readonly seed: number;
  readonly tell?: (line: string) => void;
}): Promise<DeploymentHistoryReport> {
  const { seed, tell } = opts;
  const agents = 1 + randomInt(seededRandom(seed), 2);
  const cluster = await SimCluster.create({ managers: 3, agents, seed, tell, smallEntries: SMALL_ENTRIES });
  const history = new History(cluster, seed % 3 === 0);
  const steps = [
    () => history.storm(),
    () => history.awaitEnd(),
    () => cluster.during(history.removeStack()),
    () => cluster.converge(),
    async () => checkEmpty(cluster),
  ];
  for (const step of steps) if (cluster.violation === undefined) await untilViolation(cluster, step());
  cluster.note(cluster.violation === undefined ? 'nothing wrong' : `VIOLATION ${cluster.violation}`);
  return { seed, violation: cluster.violation, figures: history.figures() };
}

class History {
  readonly #cluster: SimCluster;
  readonly #stacks: RandomStacks;
  readonly #hasNodeFaults: boolean;
  #kills = 0;

  constructor(cluster: SimCluster, hasNodeFaults: boolean) {
    this.#cluster = cluster;
    this.#stacks = new RandomStacks(cluster.random, cluster.random.next() < 0.3);
    this.#hasNodeFaults = hasNodeFaults;
    cluster.rules.push((view, batch) => brokenRule(view, batch, { ofNodes: hasNodeFaults }));
  }

  async storm(): Promise<void> {
    const cluster = this.#cluster;
    const user = { work: (isOver: () => boolean) => this.#deployUntil(isOver) };
    if (this.#hasNodeFaults) return await new ClusterFaults(cluster).storm(STORM_MS, [user]);
    const untilMs = cluster.group.time.nowMs + STORM_MS;
    const isOver = (): boolean => cluster.group.time.nowMs >= untilMs;
    const working = Promise.all([user.work(isOver), this.#killLeadersUntil(isOver)]);
    await cluster.run(STORM_MS);
    await cluster.during(working);
  }

  /** Waits until all deployments have ended, and the stack is that of the last successful one. */
  async awaitEnd(): Promise<void> {
    await this.#cluster.converge((cluster) => {
      const view = cluster.view();
      const [open] = view?.deployments.unfinishedOf(STACK) ?? [];
      if (view === undefined || open === undefined) return view && stackDifference(view);
      return `deployment ${open.number}: ${progressOf(view, open).summary}`;
    });
    this.#checkSecrets();
  }

  async removeStack(): Promise<void> {
    const view = this.#cluster.view();
    await this.#cluster.command('remove the stack', async ({ store }) => {
      const services = [...store.view().services.all()].map(
        ({ id }) => ({ kind: 'delete', table: 'service', id }) as const,
      );
      await store.update({ changes: services });
    });
    for (const { id } of view?.secrets.all() ?? [])
      await this.#cluster.command(`remove secret ${id}`, async ({ store, control }) => {
        if (store.view().secrets.get(id) !== undefined) await control.secrets.remove(id);
      });
  }

  figures(): DeploymentHistoryReport['figures'] {
    const figures = {
      succeeded: 0,
      'rolled-back': 0,
      aborted: 0,
      failed: 0,
      replaced: 0,
      'leader kills': this.#kills,
    };
    for (const { status } of this.#cluster.view()?.deployments.all() ?? [])
      if (status.result) figures[status.result]++;
    return figures;
  }

  /** Without a successful deployment, nothing of the failed ones may remain. */
  #checkSecrets(): void {
    const view = this.#cluster.view();
    if (view === undefined || keptDeployments(view, STACK).length > 0) return;
    const left = [...view.secrets.all(), ...view.networks.byPrefix(`${STACK}_`)].map(({ spec }) => spec.name);
    if (left.length > 0)
      this.#cluster.group.checker.violate(`leftovers: ${left.join(', ')} of failed deployments`);
  }

  async #deployUntil(isOver: () => boolean): Promise<void> {
    const { random, group } = this.#cluster;
    while (!isOver()) {
      const request = this.#stacks.next(random.next() < 0.25);
      const images = request.services.map(({ task }) => task.container.image).join(' ');
      const name = `deploy ${images}${request.settings.replaces ? ', replacing' : ''}`;
      await this.#try(name, ({ control }) => control.deployments.submit(request));
      // A leader that hung may answer long after the storm, whose end is awaited only for a while.
      if (isOver()) return;
      await group.time.sleep(random.next() * PAUSE_MS_MAX);
      if (random.next() < 0.15) await this.#try('abort', ({ control }) => control.deployments.abort(STACK));
    }
  }

  /** A command may find no leader, or nothing to abort. */
  async #try(...command: Parameters<SimCluster['command']>): Promise<void> {
    await this.#cluster.command(...command).catch((error: unknown) => {
      if (!['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'FAILED_PRECONDITION', 'CONFLICT'].includes(codeOf(error)))
        throw error;
    });
  }

  /** Only the daemon ends, so its containers keep running. */
  async #killLeadersUntil(isOver: () => boolean): Promise<void> {
    const cluster = this.#cluster;
    const { random, group } = cluster;
    while (!isOver()) {
      await group.time.sleep(random.next() * PAUSE_MS_MAX);
      const leader = group.leader()?.name;
      if (leader === undefined) continue;
      cluster.crash(leader);
      this.#kills++;
      await group.time.sleep(random.next() * 1_000);
      cluster.restart(leader);
    }
  }
}
