import test from 'ava';
import { assert } from '#proto/base/assert.ts';
import { messageOf } from '#proto/base/errors.ts';
import { type Random, randomInt, seededRandom } from '#proto/base/random.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import type { PortConfig, UpdateConfig } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { isDead, slotKeyOf } from '#scheduler/slots.ts';
import { testSeeds } from '#test/support/seeds.ts';
import { sized } from '#test/support/suite.ts';
import { checkInvariants, checkSlots } from '../leader/invariants.ts';
import { clusterRow, networkRow } from '../leader/rows.ts';
import { type Outcome, SimulatedCluster } from '../leader/simulated-cluster.ts';

/** A node returns with an old task before its successor starts. */
const FAILED_SEEDS = [8_770_865];
const SEEDS = new Set([...FAILED_SEEDS, ...testSeeds(sized({ short: 11, full: 40 }))]);
const EVENTS = 60;
const NODES = ['a', 'b', 'c', 'd'];
const HOUR_MS = 3_600_000;

for (const seed of SEEDS) {
  test(`histories: when random changes and failures end, the cluster reaches the desired state (seed ${seed})`, (t) => {
    try {
      new History(seed).run();
      t.pass();
    } catch (error) {
      t.fail(
        `replay with SHOAL_TEST_SEED=${seed}: ${messageOf(error)}\n${error instanceof Error ? error.stack : ''}`,
      );
    }
  });
}

/** Applies random changes and failures to a simulated cluster. The seed decides their order. */
class History {
  readonly #random: Random;
  readonly #sim = new SimulatedCluster();
  readonly #services: ServiceId[] = [];
  #made = 0;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
  }

  run(): void {
    const sim = this.#sim;
    sim.invariant = checkInvariants;
    sim.reconciledInvariant = checkSlots;
    sim.outcome = () => this.#oneOf([...Array<Outcome>(12).fill('works'), 'fails', 'fails', 'hangs']);
    const cluster = clusterRow();
    const spec = { ...cluster.spec, taskHistoryPerSlot: randomInt(this.#random, 6) };
    sim.commit([{ kind: 'putCluster', cluster: { ...cluster, spec } }]);
    sim.commit([{ kind: 'putNetwork', network: networkRow('back') }]);
    for (const name of NODES) sim.node(name, { labels: { zone: 'x' } });
    for (let event = 0; event < EVENTS; event++) {
      this.#applyRandomEvent();
      this.#runSomeSteps();
    }
    this.#recover();
    this.#checkAll();
  }

  #applyRandomEvent(): void {
    const what = this.#oneOf([
      'create',
      'create',
      'image',
      'image',
      'scale',
      'scale',
      'remove',
      'end',
      'end',
      'end',
      'down',
      'ready',
      'unknown',
      'drain',
      'pause',
      'active',
      'label',
      'replace node',
      'placement',
      'resume',
    ] as const);
    const node = this.#oneOf(NODES);
    const service = this.#services.length === 0 ? undefined : this.#oneOf(this.#services);
    if (what === 'create') this.#create();
    else if (what === 'down' || what === 'ready' || what === 'unknown') this.#sim.nodeState(node, what);
    else if (what === 'drain' || what === 'pause' || what === 'active')
      this.#sim.node(node, { availability: what });
    else if (what === 'label') this.#sim.node(node, { labels: { zone: this.#oneOf(['x', 'y']) } });
    else if (what === 'replace node') this.#replaceNode(node);
    else if (service !== undefined) this.#changeService(service, what);
  }

  #changeService(id: ServiceId, what: 'image' | 'scale' | 'remove' | 'end' | 'placement' | 'resume'): void {
    const sim = this.#sim;
    const { mode } = sim.get(id).spec;
    if (what === 'image') sim.image(id, `image:${randomInt(this.#random, 4)}`);
    else if (what === 'scale' && mode.kind === 'replicated') sim.scale(id, randomInt(this.#random, 7));
    else if (what === 'placement') {
      const constraints = this.#oneOf([[], ['node.labels.zone == x'], ['node.hostname != a']]);
      sim.template(id, { placement: { constraints } });
    } else if (what === 'resume') this.#resume(id);
    else if (what === 'remove') {
      sim.removeService(id);
      this.#services.splice(this.#services.indexOf(id), 1);
    } else if (what === 'end') this.#end(id);
  }

  #create(): void {
    if (this.#services.length > 4) return;
    const update: UpdateConfig = {
      parallelism: randomInt(this.#random, 4),
      order: this.#oneOf(['stop-first', 'start-first']),
      failureAction: this.#oneOf(['pause', 'continue', 'rollback']),
      maxFailureRatio: this.#oneOf([0, 0.3]),
      delayNs: this.#oneOf([0, 2e9]),
    };
    const port: PortConfig = { protocol: 'tcp', targetPort: 80, publishMode: 'ingress' };
    const id = this.#sim.service(`s${this.#made++}`, {
      mode: this.#oneOf([{ kind: 'replicated', replicas: randomInt(this.#random, 7) }, { kind: 'global' }]),
      task: {
        container: { image: 'image:0' },
        networks: this.#oneOf([[], [{ target: 'net-back' }]]),
        restart: { delayNs: this.#oneOf([0, 1e9, 5e9]) },
        resources: { reservations: { memoryBytes: this.#oneOf([0, 5e7]) } },
      },
      update,
      rollback: {
        parallelism: randomInt(this.#random, 3),
        order: this.#oneOf(['stop-first', 'start-first']),
      },
      endpoint: { ports: this.#oneOf([[], [port]]) },
    });
    this.#services.push(id);
  }

  #end(id: ServiceId): void {
    const running = this.#sim.running(id);
    if (running.length === 0) return;
    const state = this.#oneOf([TaskState.Failed, TaskState.Complete]);
    this.#sim.report(this.#oneOf(running), { state });
  }

  /** Continues a paused update, as a manager does when an operator asks for it. */
  #resume(id: ServiceId): void {
    const { update } = this.#sim.get(id);
    if (update?.state !== 'paused' && update?.state !== 'rollback_paused') return;
    const cleared = { state: 'completed', startedAtMs: 0, message: '', targetVersion: 0 } as const;
    this.#sim.commit([{ kind: 'setUpdateStatus', serviceId: id, update: cleared }]);
  }

  #replaceNode(name: string): void {
    this.#sim.nodeState(name, 'down');
    this.#sim.removeNode(name);
    this.#sim.reconcile();
    this.#sim.node(name, { labels: { zone: 'x' } });
  }

  /** Runs some steps of controllers and agents, and lets some time pass. */
  #runSomeSteps(): void {
    for (let steps = randomInt(this.#random, 6); steps > 0; steps--) {
      const what = this.#oneOf(['reconcile', 'agents', 'agents', 'time'] as const);
      if (what === 'reconcile') this.#sim.reconcile();
      else if (what === 'agents') this.#sim.agentsStep();
      else this.#sim.nowMs += randomInt(this.#random, 8_000);
    }
  }

  /** Ends all failures and lets enough time pass for the cluster to become stable. */
  #recover(): void {
    const sim = this.#sim;
    sim.outcome = () => 'works';
    for (const name of NODES) {
      sim.node(name, { availability: 'active', labels: { zone: 'x' } });
      sim.nodeState(name, 'ready');
    }
    sim.advance(HOUR_MS);
    for (const id of this.#services) this.#resume(id);
    sim.advance(HOUR_MS);
  }

  #checkAll(): void {
    const sim = this.#sim;
    assert(sim.reconcile().length === 0, 'there is nothing left to plan');
    assert(sim.view.services.size === this.#services.length, 'removed services are gone');
    for (const id of this.#services) this.#check(sim.get(id));
    const over = [...sim.view.tasks.all()].filter((task) => !this.#services.includes(task.serviceId));
    assert(over.length === 0, 'tasks of removed services are gone');
  }

  #check({ id, spec, update }: Service): void {
    const sim = this.#sim;
    const alive = sim.tasks(id).filter((task) => !isDead(task));
    const wanted =
      spec.mode.kind === 'replicated' ? spec.mode.replicas : this.#suitable(spec.task.placement?.constraints);
    const picture = `${JSON.stringify(spec)} ${JSON.stringify(update)}: ${sim.describeTasks(id)}`;
    assert(alive.length === wanted, `${alive.length} tasks of ${wanted} are there: ${picture}`);
    assert(sim.running(id).length === wanted, `not all run: ${picture}`);
    assert(new Set(alive.map(slotKeyOf)).size === wanted, `one in each slot: ${picture}`);
    assert(
      alive.every((task) => sim.imageOf(task) === spec.task.container.image),
      `all run what is wanted: ${picture}`,
    );
    assert(
      update === undefined ||
        update.targetVersion !== sim.get(id).specVersion ||
        update.state.endsWith('completed'),
      `the update is over: ${picture}`,
    );
  }

  #suitable(constraints: readonly string[] = []): number {
    return constraints.includes('node.hostname != a') ? NODES.length - 1 : NODES.length;
  }

  #oneOf<T>(items: readonly T[]): T {
    return items[randomInt(this.#random, items.length)] as T;
  }
}
