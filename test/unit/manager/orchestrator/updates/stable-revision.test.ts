import test from 'ava';
import { ServiceState } from '#manager/orchestrator/service-state.ts';
import { requestedRollback } from '#manager/orchestrator/updates/stable-revision.ts';
import { randomInt, seededRandom } from '#proto/base/random.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { UpdateConfig } from '#proto/types/specs.ts';
import { testSeeds } from '#test/support/seeds.ts';
import { sized } from '#test/support/suite.ts';
import { type Outcome, SimulatedCluster } from '../../leader/simulated-cluster.ts';

const MINUTE_MS = 60_000;
const STARTS: Record<string, Outcome> = { crash: 'fails', hang: 'hangs' };

/** A service whose images tell how their tasks start: `good:…`, `crash:…` or `hang:…`. */
class Web {
  readonly sim = new SimulatedCluster();
  readonly id: ServiceId;

  constructor(image = 'good:1', order: UpdateConfig['order'] = 'start-first') {
    const { sim } = this;
    sim.outcome = (_task, { container }, at) =>
      (at === 'start' && STARTS[container.image.split(':')[0] ?? '']) || 'works';
    sim.node('a');
    const mode = { kind: 'replicated', replicas: 2 } as const;
    this.id = sim.service('web', { mode, task: { container: { image } }, update: { order } });
    sim.advance(MINUTE_MS);
  }

  update(image: string, failureAction: UpdateConfig['failureAction'] = 'rollback', ms = MINUTE_MS): void {
    const { task, update } = this.sim.get(this.id).spec;
    this.sim.service('web', {
      task: { ...task, container: { image } },
      update: { ...update, failureAction },
    });
    this.sim.advance(ms);
  }

  label(name: string, value: string): void {
    this.sim.service('web', { labels: { ...this.sim.get(this.id).spec.labels, [name]: value } });
    this.sim.advance(1_000);
  }

  scale(replicas: number): void {
    this.sim.scale(this.id, replicas);
    this.sim.advance(1_000);
  }

  rollBack(): void {
    const { sim, id } = this;
    const status = {
      state: 'rollback_started',
      startedAtMs: sim.nowMs,
      message: '',
      targetVersion: 0,
    } as const;
    const rollback = requestedRollback(new ServiceState(sim.view, sim.get(id)), status);
    sim.commit([{ kind: 'rollBackService', serviceId: id, ...rollback }]);
    sim.advance(MINUTE_MS);
  }

  get message(): string {
    return this.sim.get(this.id).update?.message ?? '';
  }

  /** The state of the update, the image of the spec, and those of the running tasks. */
  get result(): string {
    const { update, spec } = this.sim.get(this.id);
    const running = this.sim.running(this.id).map((task) => this.sim.imageOf(task));
    return `${update?.state} ${spec.task.container.image} [${running.join(' ')}]`;
  }
}

const BACK = 'rollback_completed good:1 [good:1 good:1]';

for (const order of ['start-first', 'stop-first'] as const)
  for (const [what, image, action] of [
    ['an unfinished', 'hang:1', 'rollback'],
    ['a paused', 'crash:1', 'pause'],
    ['a continued', 'crash:1', 'continue'],
    ['a rolled back', 'crash:1', 'rollback'],
  ] as const)
    test(`stable revision: when a bad update follows ${what} one with ${order}, the update goes back to the good spec`, (t) => {
      const web = new Web('good:1', order);
      web.update(image, action);
      web.update('crash:2');
      t.is(web.result, BACK);
      t.is(web.sim.get(web.id).update?.stableVersion, undefined);
    });

test('stable revision: when more changes follow than are kept, the update goes back and keeps the number of tasks', (t) => {
  const web = new Web();
  web.label('team', 'blue');
  for (let round = 0; round < 12; round++) {
    web.update(`hang:${round}`, 'pause', 1_000);
    web.scale(2 + (round % 2));
    web.label('round', String(round));
  }
  web.update('crash:1');
  t.is(web.result, 'rollback_completed good:1 [good:1 good:1 good:1]');
  t.deepEqual(web.sim.get(web.id).spec.labels, { team: 'blue' });
  t.regex(
    web.message,
    /^rollback completed: update rolled back to revision 2, the last that ran well, due to/,
  );
});

test('stable revision: after canaries of two bad updates, the service goes back to the spec of the other tasks', (t) => {
  const web = new Web();
  web.label('shoal.update.canary', '1');
  web.update('good:2');
  web.update('crash:1', 'pause');
  t.is(web.result, BACK);
});

test('stable revision: when two specs arrive before the leader plans, the update goes back to the one that has tasks', (t) => {
  const web = new Web();
  web.sim.image(web.id, 'crash:1');
  web.update('crash:2');
  t.is(web.result, BACK);
});

test('stable revision: when an update was paused by a failure that has passed, the update goes back to its spec', (t) => {
  const web = new Web('good:0', 'stop-first');
  web.scale(1);
  const { outcome } = web.sim;
  web.sim.outcome = (_task, _spec, at) => (at === 'start' ? 'fails' : 'works');
  web.update('good:1', 'pause', 1_000);
  web.sim.outcome = outcome;
  web.sim.advance(MINUTE_MS);
  t.is(web.result, 'paused good:1 [good:1]');
  web.update('crash:1');
  t.is(web.result, 'rollback_completed good:1 [good:1]');
});

test('stable revision: when a bad update completes because the service has no tasks, it is no rollback target', (t) => {
  const web = new Web();
  web.update('hang:1');
  web.scale(0);
  web.scale(2);
  web.update('crash:1');
  t.is(web.result, BACK);
});

test('stable revision: when a user rolls back to a bad spec, that spec is no rollback target', (t) => {
  const web = new Web();
  web.update('hang:1');
  web.update('hang:2');
  web.rollBack();
  t.is(web.result, 'rollback_started hang:1 [good:1]');
  web.update('crash:1');
  t.is(web.result, BACK);
});

test('stable revision: when a user rolls a good update back to the bad one before it, that spec is no rollback target', (t) => {
  const web = new Web('good:0');
  web.update('crash:1', 'pause');
  web.update('good:1');
  web.rollBack();
  web.update('crash:2');
  t.is(web.result, BACK);
});

test('stable revision: when none ever ran well, the update pauses and says why', (t) => {
  const web = new Web('crash:0');
  for (const image of ['crash:1', 'crash:2']) {
    web.update(image);
    t.is(web.result, `paused ${image} []`);
    t.regex(web.message, /^update paused due to .*; it is not rolled back: no earlier revision ran well$/);
  }
});

test('completion: when the failure action is continue and tasks fail, the message counts them', (t) => {
  const web = new Web();
  web.update('crash:1', 'continue');
  t.is(web.message, 'update completed, but 2 of 2 tasks failed');
});

test('stable revision: when an update follows a completed one, the status does not name it', (t) => {
  const web = new Web();
  web.update('good:2');
  web.update('hang:1');
  t.like(web.sim.get(web.id).update, { state: 'updating', stableVersion: undefined });
});

for (const seed of testSeeds(sized({ short: 2, full: 10 })))
  test(`stable revision: random changes, every rollback restores the last good image (seed ${seed})`, (t) => {
    const random = seededRandom(seed);
    const web = new Web('good:0', seed % 2 === 0 ? 'start-first' : 'stop-first');
    let good = 'good:0';
    for (let step = 1; step <= 25; step++) {
      const dice = randomInt(random, 7);
      if (dice === 0) good = `good:${step}`;
      if (dice === 0) web.update(good);
      else if (dice === 1) web.scale(1 + randomInt(random, 3));
      else if (dice === 2) web.label('step', String(step));
      else if (dice === 3) web.update(`hang:${step}`, 'pause', 1_000);
      else if (dice === 4) web.update(`crash:${step}`, 'pause', 10_000);
      else if (dice === 5) web.update(`crash:${step}`, 'continue');
      if (dice < 6 && step < 25) continue;
      web.update(`crash:last${step}`);
      t.regex(web.result, new RegExp(`^rollback_completed ${good} \\[(${good} ?)+\\]$`));
    }
  });
