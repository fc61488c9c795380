import test from 'ava';
import { rolloutView } from '#manager/api/revisions/revisions.ts';
import { UNPLACED_MS_MAX } from '#manager/orchestrator/rollout/judge.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

const ROUTED = { 'shoal.http.host': 'web.test' };
const CLOSED = { ...ROUTED, 'shoal.http.maintenance': 'true' };

/** Changes the labels of a service that was updated before, while node b applies nothing. */
function relabel(before: LabelMap, after: LabelMap, replicas = 1) {
  const sim = new SimulatedCluster();
  sim.node('a');
  const late = sim.node('b');
  const web = sim.service('web', { labels: before, mode: { kind: 'replicated', replicas } });
  sim.settle();
  sim.image(web, 'web:2');
  sim.advance(UNPLACED_MS_MAX);
  sim.silentNodes.add(late);
  sim.service('web', { labels: after });
  sim.settle();
  return { sim, rollout: () => rolloutView(sim.view, sim.get(web), new URLSearchParams(), sim) };
}

test('a change of routes succeeds when the last ingress node has applied it', (t) => {
  for (const { sim, rollout } of [relabel(ROUTED, CLOSED), relabel(CLOSED, ROUTED), relabel(ROUTED, {})]) {
    t.like(rollout(), { Result: undefined, WaitsFor: 'waits until its new routes are confirmed' });
    sim.silentNodes.clear();
    sim.settle();
    t.is(rollout().Result, 'succeeded');
  }
});

test('a change of routes fails with the name of a late node, until that has applied it', (t) => {
  for (const replicas of [0, 1]) {
    const { sim, rollout } = relabel(ROUTED, CLOSED, replicas);
    sim.advance(UNPLACED_MS_MAX);
    t.is(rollout().Result, 'failed');
    t.regex(rollout().Cause?.Message ?? '', /^node b has not applied the new routes/);
    sim.silentNodes.clear();
    sim.settle();
    t.is(rollout().Result, 'succeeded');
  }
});

test('a change of routes does not wait for a lost node, and other labels wait for none', (t) => {
  const { sim, rollout } = relabel(ROUTED, CLOSED);
  sim.nodeState('b', 'down');
  sim.advance(LIMITS.restartMsMax);
  t.is(rollout().Result, 'succeeded');
  t.is(relabel(ROUTED, { ...ROUTED, tier: 'front' }).rollout().Result, 'succeeded');
});
