import test from 'ava';
import { ScaleAdvisor } from '#manager/leader/scale-advisor.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { releaseTest } from '#test/support/suite.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

const LABELS = {
  'shoal.autoscale.min': '2',
  'shoal.autoscale.max': '20',
  'shoal.autoscale.cpu': '70%',
  'shoal.autoscale.stabilisation': '5m',
};
const ITERATION_MS = 15_000;
const MINUTE_MS = 60_000;

/** A service whose tasks share a load of `cpus` processors; a task uses one at most. */
class ScaledService {
  readonly sim = new SimulatedCluster();
  readonly web: ServiceId;
  cpus = 0;
  #advisor = this.#newAdvisor();

  constructor(replicas = 2) {
    for (const node of ['a', 'b', 'c']) this.sim.node(node);
    this.web = this.sim.service('web', {
      mode: { kind: 'replicated', replicas },
      labels: LABELS,
      task: { container: { image: 'web' }, resources: { reservations: { nanoCpus: 1e9 } } },
    });
    this.sim.settle();
  }

  get replicas(): number {
    const { mode } = this.sim.get(this.web).spec;
    return mode.kind === 'replicated' ? mode.replicas : 0;
  }

  /** Lets time pass, and returns the numbers of tasks in order, without repetitions. */
  pass(ms: number, load: (atMs: number) => number = () => this.cpus): number[] {
    const seen = [this.replicas];
    for (let atMs = 0; atMs < ms; atMs += ITERATION_MS) {
      this.cpus = load(atMs);
      this.#advisor.iterate();
      this.sim.advance(ITERATION_MS);
      if (this.replicas !== seen.at(-1)) seen.push(this.replicas);
    }
    return seen;
  }

  changeLeader(): void {
    this.#advisor = this.#newAdvisor();
  }

  #newAdvisor(): ScaleAdvisor {
    const { sim } = this;
    const clock = { wallMs: () => sim.nowMs, monotonicMs: () => sim.nowMs, sleep: () => Promise.resolve() };
    const of = ({ id: taskId }: { readonly id: Parameters<typeof sim.report>[0]['id'] }) => {
      const share = this.cpus / Math.max(1, sim.running(this.web).length);
      return { taskId, nanoCpus: Math.min(1, share) * 1e9, memoryBytes: 0 };
    };
    const advisor = new ScaleAdvisor({ store: { view: () => sim.view }, loads: { of }, clock });
    advisor.subscribe((services) => sim.advise(advisor.observations().scaleAdvice, services));
    return advisor;
  }
}

releaseTest('autoscaling: follows a load that rises and falls without oscillation', (t) => {
  const web = new ScaledService();
  const curveMs = 180 * MINUTE_MS;
  // From 1 to 11 processors and back, with a noise of a tenth.
  const curve = (atMs: number): number =>
    (6 - 5 * Math.cos((2 * Math.PI * atMs) / curveMs)) * (1 + 0.1 * Math.sin(atMs / 7_000));
  const seen = web.pass(curveMs, curve);
  const turns = seen.filter((count, at) => {
    const [before = count, after = count] = [seen[at - 1], seen[at + 1]];
    return Math.sign(count - before) * Math.sign(after - count) < 0;
  });
  t.is(turns.length, 1, seen.join(' '));
  t.true(Math.max(...seen) >= 15 && Math.max(...seen) <= 18, seen.join(' '));
  t.true(web.replicas <= 3);
});

test('autoscaling: a sudden load is met within minutes, and a short pause changes nothing', (t) => {
  const web = new ScaledService();
  t.deepEqual(web.pass(MINUTE_MS), [2]);
  web.cpus = 7;
  web.pass(5 * MINUTE_MS);
  t.true(web.replicas >= 9 && web.replicas <= 12, String(web.replicas));
  const { replicas } = web;
  web.cpus = 0;
  t.deepEqual(web.pass(4 * MINUTE_MS), [replicas]);
  web.cpus = 7;
  t.deepEqual(web.pass(5 * MINUTE_MS), [replicas]);
  web.cpus = 0;
  t.is(web.pass(6 * MINUTE_MS).at(-1), 2);
});

test('autoscaling: a new leader, or a user who adds tasks, starts the stabilisation again', (t) => {
  const web = new ScaledService(8);
  web.pass(4 * MINUTE_MS);
  web.changeLeader();
  t.deepEqual(web.pass(4 * MINUTE_MS), [8]);
  web.sim.scale(web.web, 12);
  t.deepEqual(web.pass(4 * MINUTE_MS), [12]);
  t.is(web.pass(2 * MINUTE_MS).at(-1), 2);
});

test('autoscaling: waits for the end of an update, and leaves a stopped service alone', (t) => {
  const web = new ScaledService();
  web.pass(MINUTE_MS);
  web.sim.outcome = (task, _spec, step) => (step === 'start' && task.specVersion > 0 ? 'hangs' : 'works');
  web.sim.image(web.web, 'web:2');
  web.cpus = 7;
  t.deepEqual(web.pass(5 * MINUTE_MS), [2]);
  web.sim.outcome = () => 'works';
  web.pass(5 * MINUTE_MS);
  t.true(web.replicas > 2);
  web.sim.scale(web.web, 0);
  t.deepEqual(web.pass(5 * MINUTE_MS), [0]);
});

test('autoscaling: a rollback keeps the number of tasks, and says why it was chosen', (t) => {
  const web = new ScaledService();
  web.sim.image(web.web, 'web:2');
  web.cpus = 7;
  web.pass(10 * MINUTE_MS);
  const { replicas } = web;
  const { scaling, specVersion } = web.sim.get(web.web);
  t.regex(scaling?.reason ?? '', /^cpu \d+(\.\d)?% of the reservation, target 70%$/);
  t.is(scaling?.to, replicas);
  web.sim.commit([{ kind: 'rollBackService', serviceId: web.web }]);
  t.is(web.replicas, replicas);
  t.not(web.sim.get(web.web).specVersion, specVersion);
});
