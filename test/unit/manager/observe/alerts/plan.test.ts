import test from 'ava';
import { dueMessages } from '#manager/observe/alerts/plan/audience.ts';
import { planAlerts } from '#manager/observe/alerts/plan/changes.ts';
import {
  inheritedSightings,
  type Sightings,
  sightingsAfter,
} from '#manager/observe/alerts/plan/sightings.ts';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { scopedView } from '#manager/projects/scoped-view.ts';
import type { Alert, AlertReceiver } from '#proto/types/alert.ts';
import type { Problem } from '#proto/types/problem.ts';
import { justMeasured } from '#test/support/requests.ts';
import { callerOf } from '#test/support/routes.ts';
import { deployed, START_FIRST, spec } from '../../deployments/plan/simulated-stack.ts';

const ON_B = { placement: { constraints: ['node.hostname==b'] } };

/** Checks a simulated cluster every 5 seconds, as the leader does. */
class Watch {
  readonly sim = deployed(spec('db:1', { task: ON_B }), spec('web:1', { replicas: 3, ...START_FIRST }));
  /** Found in addition to the cluster's own. */
  more: Problem[] = [];
  hasErrors = false;
  #sightings: Sightings = new Map();

  constructor() {
    this.addReceiver('ops');
  }

  addReceiver(id: string, more: Partial<AlertReceiver> = {}): void {
    const alertReceiver = {
      id,
      format: 'json',
      secret: { url: '' },
      projects: [],
      level: 'warning',
      ...more,
    } as const;
    this.sim.commit([{ kind: 'putAlertReceiver', alertReceiver }]);
  }

  failOver(): void {
    this.#sightings = inheritedSightings(this.sim.view, this.sim.nowMs);
  }

  pass(seconds: number): void {
    const recentOf = (id: string) =>
      this.hasErrors && id === this.sim.idOf('db') ? justMeasured(50, 50) : undefined;
    for (let left = seconds; left > 0; left -= 5) {
      this.sim.advance(5_000);
      const { view, nowMs } = this.sim;
      const problems = [...findProblems({ view, nowMs, requests: { recentOf } }), ...this.more];
      this.#sightings = sightingsAfter(this.#sightings, { view, problems, elapsedMs: 5_000, leadingMs: 1e6 });
      const { changes } = planAlerts({ view, problems, sightings: this.#sightings, nowMs });
      if (changes.length > 0) this.sim.commit(changes);
    }
  }

  get alerts(): Alert[] {
    return [...this.sim.view.alerts.all()];
  }

  get lines(): string[] {
    return this.alerts
      .map(({ kind, subject, endedAtMs }) => `${kind} ${subject.name}${endedAtMs ? ' ended' : ''}`)
      .sort();
  }
}

function problem(name: string, more: Partial<Problem> = {}, project?: string): Problem {
  return {
    ...{ key: name, kind: 'crash-loop', level: 'error', summary: name, cause: '', next: '' },
    subject: project === undefined ? { type: 'node', name } : { type: 'service', name, project },
    ...more,
  };
}

test('alerts: updates, a single crash and a drain begin none, and a crash loop one within a minute', (t) => {
  const watch = new Watch();
  watch.sim.submit([spec('db:2', { task: ON_B }), spec('web:2', { replicas: 6, ...START_FIRST })]);
  watch.pass(120);
  watch.sim.crash('db');
  watch.sim.node('a', { availability: 'drain' });
  watch.pass(120);
  t.deepEqual(watch.lines, []);
  watch.sim.service('bad', { task: { container: { image: 'bad:crash' } } });
  watch.pass(60);
  t.deepEqual(watch.lines, ['crash-loop bad']);
});

for (const failsOver of [false, true])
  test(`alerts: a lost node is one alert, also while its services recover${failsOver ? ' under a new leader' : ''}`, (t) => {
    const watch = new Watch();
    watch.hasErrors = true;
    watch.pass(15);
    watch.sim.nodeState('b', 'down');
    watch.pass(300);
    t.like(watch.alerts, [{ level: 'error', effects: [{ summary: 'service shop_db runs 0 of 1 tasks' }] }]);
    watch.sim.nodeState('b', 'ready');
    if (failsOver) watch.failOver();
    watch.pass(100);
    t.deepEqual(watch.lines, ['node-down b ended']);
    watch.pass(30);
    t.deepEqual(watch.lines, ['node-down b ended', 'server-errors shop_db']);
  });

test('alerts: an open alert stays open when its problem becomes an effect', (t) => {
  const watch = new Watch();
  watch.hasErrors = true;
  watch.pass(50);
  watch.sim.nodeState('b', 'down');
  watch.pass(300);
  t.deepEqual(watch.lines, ['node-down b', 'server-errors shop_db']);
});

test("alerts: a node's alert reaches a project when it has an effect there, and shows no other project's", (t) => {
  const watch = new Watch();
  watch.addReceiver('blog', { projects: ['blog'], level: 'error' });
  const due = () => {
    const { view, nowMs } = watch.sim;
    return dueMessages(view, view.alertReceivers.get('blog') as AlertReceiver, nowMs);
  };
  watch.more = [problem('w', { level: 'warning' }), problem('cart', {}, 'shop')];
  watch.pass(30);
  t.deepEqual(due(), []);
  const many = Array.from({ length: 100 }, (_, i) => problem(`s${i}`, { causedBy: 'w' }, 'shop'));
  watch.more = [problem('w'), ...many, problem('posts', { causedBy: 'w' }, 'blog')];
  watch.pass(5);
  const effects = [{ problemKey: 'posts', summary: 'posts', project: 'blog' }];
  t.deepEqual(
    due().map(({ alert }) => alert.effects),
    [effects],
  );
  t.is(watch.alerts.find(({ problemKey }) => problemKey === 'w')?.effects.length, 21);
  const seen = scopedView(watch.sim.view, callerOf('bob', { blog: 'viewer' }), 'view');
  for (const alert of [seen.alerts.first(), due()[0]?.alert])
    t.like(alert, { cause: 'only administrators see the details', next: 'shoal status' });
  t.deepEqual(
    [...seen.alerts.all()].map((alert) => alert.effects),
    [effects],
  );
  t.is(seen.alertReceivers.size, 0);
});

test('alerts: their number, age and texts are bounded, and warnings leave room for errors', (t) => {
  const watch = new Watch();
  const many = (prefix: string, more = {}) =>
    Array.from({ length: 600 }, (_, i) => problem(`${prefix}${i}`, more));
  watch.more = many('w', { level: 'warning', cause: `a\r\n\u001b[1m\ud800${'😀'.repeat(1_000)}` });
  watch.pass(50);
  t.is(watch.alerts.length, 250);
  t.regex(watch.alerts[0]?.cause ?? '', /^a \[1m\ufffd😀{200,300}\ufffd?…$/u);
  watch.more = many('e');
  watch.pass(100);
  t.is(watch.alerts.filter(({ endedAtMs }) => endedAtMs === undefined).length, 500);
  watch.more = [];
  watch.pass(70);
  t.is(watch.alerts.length, 500);
  watch.sim.advance(7 * 24 * 3_600_000);
  watch.pass(5);
  t.is(watch.alerts.length, 0);
});

test('an open alert takes the present cause at most every 30 seconds, and never becomes milder', (t) => {
  const watch = new Watch();
  const causes = new Set<string | undefined>();
  for (let restarts = 0; restarts < 18; restarts++) {
    watch.more = [problem('a', { cause: `${restarts} restarts` })];
    watch.pass(5);
    if (watch.alerts.length > 0) causes.add(watch.alerts[0]?.cause);
  }
  t.is(causes.size, 3);
  watch.pass(30);
  t.like(watch.alerts, [{ cause: '17 restarts' }]);
  watch.more = [problem('a', { level: 'warning', cause: 'better' })];
  watch.pass(60);
  t.like(watch.alerts, [{ level: 'error', cause: '17 restarts' }]);
});
