import test from 'ava';
import { RequestPeriods } from '#manager/dispatcher/requests/recent-requests.ts';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import type { DeploymentSpec } from '#proto/types/deployment.ts';
import { deployed, type SimulatedStack, spec } from './simulated-stack.ts';

const labels = { 'shoal.http.host': 'shop.test' };

/** A routed service. Every 5 seconds its task has `requests`, of which the share that `errors` names for its image fails. */
class Shop {
  readonly sim: SimulatedStack = deployed(spec('web:1', { labels }));
  readonly errors: Record<string, number> = {};
  requests = 50;
  #recent = new RequestPeriods(() => this.sim.nowMs);

  constructor() {
    const none = () => undefined;
    const ofCanaries = {
      measuredSpanOf: none,
      lastRequestMsOf: none,
      isAwaited: () => false,
      comparisonsOf: () => [],
    };
    this.sim.requests = { ...ofCanaries, recentOf: () => this.#recent };
  }

  changeLeader(): void {
    this.#recent = new RequestPeriods(() => this.sim.nowMs);
    this.sim.changeLeader();
  }

  pass(seconds: number): void {
    const { sim, requests } = this;
    for (let left = seconds; left > 0; left -= 5) {
      sim.advance(5_000);
      for (const task of sim.running(sim.idOf('web')))
        this.#recent.add(task.specVersion, {
          requests,
          serverErrors: requests * (this.errors[sim.imageOf(task)] ?? 0),
        });
      sim.measured(new Set([sim.idOf('web')]));
      sim.settle();
    }
  }

  deploy(image: string, more: Partial<DeploymentSpec> = {}, meanwhile = () => {}): string | undefined {
    this.pass(30);
    this.sim.submit([spec(image, { labels })], more);
    this.sim.settle();
    meanwhile();
    this.pass(30);
    return this.sim.status().result;
  }

  causes(): string[] {
    const { view, nowMs, requests } = this.sim;
    return findProblems({ view, nowMs, requests }).map(({ cause }) => cause);
  }
}

test('requests: a version that fails them goes back, also under a new leader and at the second try', (t) => {
  const shop = new Shop();
  shop.errors['web:2'] = 1;
  t.is(
    shop.deploy('web:2', {}, () => shop.changeLeader()),
    'rolled-back',
  );
  t.is(
    shop.sim.status().failure?.message,
    'the new tasks of shop_web responded to 50 of 50 requests (100%) with a 5xx status, the old ones 0 of 300 requests (0%): the limit is an increase of 5 percentage points',
  );
  t.is(shop.deploy('web:2'), 'rolled-back');
  t.is(shop.sim.images(), 'web:1');
});

test('requests: a success says if they were too few to judge the version', (t) => {
  const summaries = [0, 5, 200].map((requests) => {
    const shop = Object.assign(new Shop(), { requests });
    shop.deploy('web:2');
    return shop.sim.progress().summary;
  });
  const unjudged = 'succeeded, but too few requests came to judge the new version of shop_web';
  t.deepEqual(summaries, [unjudged, unjudged, 'succeeded']);
});

test('requests: few requests, errors that were there before, and the option fail nothing', (t) => {
  const resultOf = (change: (shop: Shop) => void, more = {}) => {
    const shop = new Shop();
    shop.errors['web:2'] = 1;
    change(shop);
    return shop.deploy('web:2', more);
  };
  t.is(
    resultOf((shop) => Object.assign(shop, { requests: 1 })),
    'succeeded',
  );
  t.is(
    resultOf(() => {}, { ignoresRequests: true }),
    'succeeded',
  );
  const breaksLate = (shop: Shop): void => {
    shop.pass(500);
    shop.errors['web:1'] = 1;
  };
  t.is(resultOf(breaksLate), 'succeeded');
});

test('requests: errors that begin soon after a deployment name it, earlier and later ones do not', (t) => {
  const causeAfter = (seconds: number, errorsBefore = 0): string => {
    const shop = new Shop();
    Object.assign(shop.errors, { 'web:1': errorsBefore, 'web:2': errorsBefore });
    shop.deploy('web:2');
    shop.pass(seconds);
    shop.errors['web:2'] = 1;
    shop.pass(20);
    return shop.causes().join();
  };
  t.regex(causeAfter(60), /; it began soon after deployment 2, which "shoal stack rollback shop" undoes$/);
  for (const cause of [causeAfter(1_200), causeAfter(60, 1)]) t.regex(cause, /an incomplete response$/);
});
