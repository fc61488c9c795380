import test from 'ava';
import { recommend, stabilised } from '#manager/orchestrator/autoscale/recommend.ts';
import { autoscalingOf } from '#manager/orchestrator/autoscale/settings.ts';
import { assert } from '#proto/base/assert.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { TaskLoad } from '#proto/types/load.ts';

function settings(labels: Readonly<Record<string, string>> = {}) {
  const all = { min: '2', max: '20', cpu: '50%', ...labels };
  const autoscaling = autoscalingOf({
    name: 'web',
    labels: Object.fromEntries(
      Object.entries(all).map(([name, value]) => [`shoal.autoscale.${name}`, value]),
    ),
    task: { container: { image: 'nginx' }, resources: { limits: { nanoCpus: 1e9, memoryBytes: 100 } } },
    mode: { kind: 'replicated', replicas: 1 },
  });
  assert(autoscaling !== undefined, 'the labels are valid');
  return autoscaling;
}

/** One measured task for each share of a processor. */
function loads(...cpus: number[]): TaskLoad[] {
  return cpus.map((share, at) => ({ taskId: `t${at}` as TaskId, nanoCpus: share * 1e9, memoryBytes: 10 }));
}

test('recommend: as many tasks as bring the average load to the target', (t) => {
  t.deepEqual(recommend(settings(), 4, loads(0.9, 0.9, 0.9, 0.9)), {
    replicas: 8,
    reason: 'cpu 90% of the limit, target 50%',
  });
  t.is(recommend(settings(), 4, loads(0.25, 0.25, 0.25, 0.25)).replicas, 2);
  t.is(recommend(settings(), 10, loads(...Array<number>(10).fill(0.35))).replicas, 7);
});

test('recommend: a difference of up to a tenth changes nothing', (t) => {
  t.is(recommend(settings(), 10, loads(...Array<number>(10).fill(0.54))).replicas, 10);
  t.is(recommend(settings(), 10, loads(...Array<number>(10).fill(0.46))).replicas, 10);
  t.is(recommend(settings(), 10, loads(...Array<number>(10).fill(0.56))).replicas, 12);
});

test('recommend: tasks without measurement neither enlarge nor shrink the service', (t) => {
  // Two tasks use twice their target. If the other two are idle, the load fits.
  t.is(recommend(settings(), 4, loads(1, 1)).replicas, 4);
  t.is(recommend(settings(), 4, loads(1, 1, 1)).replicas, 6);
  // Two idle tasks; the other two may use what they should.
  t.is(recommend(settings(), 4, loads(0, 0)).replicas, 2);
  t.is(recommend(settings(), 10, loads(0, 0)).replicas, 8);
  t.deepEqual(recommend(settings(), 4, []), {
    replicas: 4,
    reason: 'cpu not measured, target 50% of the limit',
  });
});

test('recommend: the target that needs most tasks decides', (t) => {
  const both = settings({ connections: '10/s' });
  const measured = loads(0.1, 0.1).map((load) => ({ ...load, connectionsPerSecond: 25 }));
  t.deepEqual(recommend(both, 2, measured), { replicas: 5, reason: 'connections 25/s, target 10/s' });
  // Tasks in the network of their node have no connections of their own: the service keeps its size.
  t.is(recommend(both, 6, loads(0.1, 0.1, 0.1, 0.1, 0.1, 0.1)).replicas, 6);
});

test('recommend: stays between the limits, and grows to twice the size or by 4 at most', (t) => {
  t.is(recommend(settings({ max: '5' }), 4, loads(1, 1, 1, 1)).replicas, 5);
  t.is(recommend(settings(), 4, loads(0, 0, 0, 0)).replicas, 2);
  t.is(recommend(settings({ cpu: '1%' }), 1, loads(1)).replicas, 5);
  t.is(recommend(settings({ cpu: '1%' }), 6, loads(1, 1, 1, 1, 1, 1)).replicas, 12);
  t.is(recommend(settings({ max: '5' }), 9, []).replicas, 5);
});

test('stabilised: grows at once, and shrinks to what was needed at most', (t) => {
  const [two, five, nine] = [2, 5, 9].map((replicas) => ({ replicas, reason: `${replicas}` }));
  assert(two !== undefined && five !== undefined && nine !== undefined, 'there are three');
  t.is(stabilised(nine, [two, nine], 5).replicas, 9);
  t.deepEqual(stabilised(two, [five, two], 8), { replicas: 5, reason: '5' });
  t.is(stabilised(two, [nine, two], 8).replicas, 8);
});

test('recommend: a target of requests gives each task its share of all requests', (t) => {
  const target = {
    name: 'requests',
    value: 50,
    unit: '/s',
    perTask: 50,
    measurement: 'requestsPerSecond',
  } as const;
  const busy = loads(0, 0).map((load) => ({ ...load, requestsPerSecond: 120 }));
  t.deepEqual(recommend({ min: 1, max: 9, stabilisationMs: 0, targets: [target] }, 2, busy), {
    replicas: 5,
    reason: 'requests 120/s, target 50/s',
  });
});
