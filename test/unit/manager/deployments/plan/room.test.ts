import test from 'ava';
import { taskWarningsOf } from '#manager/deployments/api/task-warnings.ts';
import { DRAIN_LABELS } from '#proto/types/drain.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { JOB, type Parts, SimulatedStack, spec } from './simulated-stack.ts';

const ON_C = { task: { placement: { constraints: ['node.hostname==c'] } } };

function web(tag: string, parts: Parts = {}): ServiceSpec {
  return spec(`web:${tag}`, { replicas: 3, task: { placement: { maxReplicas: 1 } }, ...parts });
}

/** Returns a cluster of three nodes with these services, from which the node `c` has gone since. */
function withoutNode(how: 'drained' | 'down', ...services: ServiceSpec[]): SimulatedStack {
  const sim = new SimulatedStack();
  sim.node('c');
  sim.deploy(services);
  if (how === 'drained') sim.node('c', { availability: 'drain' });
  else sim.nodeState('c', 'down');
  sim.advance(600_000);
  return sim;
}

for (const how of ['drained', 'down'] as const)
  test(`while a node is ${how}, a deployment and a rollback update the replicas that run, one at a time`, (t) => {
    const sim = withoutNode(how, web('1'));
    const onOtherNodes = (): string[] =>
      sim.running(sim.idOf('web')).flatMap((task) => (task.nodeId === 'c' ? [] : sim.imageOf(task)));
    sim.invariant = () => t.true(onOtherNodes().length >= 1);
    t.is(sim.deploy([web('2', { update: { delayNs: 90e9 } })]), 'succeeded');
    t.deepEqual(onOtherNodes(), ['web:2', 'web:2']);
    t.regex(
      taskWarningsOf(sim.view, sim.deployment()).join(),
      /^shop_web: 1 of 3 replicas waits for a node: /,
    );
    t.is(sim.deploy([web('1')], { restores: 1 }), 'succeeded');
    t.is(sim.deploy([web('bad')]), 'rolled-back');
    t.deepEqual(onOtherNodes(), ['web:1', 'web:1']);
  });

test('an update stops at the first replica that loses its node, although another one was waiting', (t) => {
  const sim = withoutNode('drained', web('1'));
  sim.keepRunning('web', 1);
  const resources = { reservations: { memoryBytes: 2 ** 50 } };
  t.is(sim.deploy([web('2', { task: { placement: { maxReplicas: 1 }, resources } })]), 'rolled-back');
  t.is(sim.images(), 'web:1 web:1');
});

test('a replica without a node is no canary, and holds up neither a job nor a new service', (t) => {
  const sim = withoutNode('drained', web('1'));
  const labels = { 'shoal.update.canary': '1' };
  sim.keepRunning('web', 1);
  t.is(sim.deploy([web('crash', { labels })]), 'rolled-back');
  const after = 'web:healthy';
  t.is(
    sim.deploy([web('2', { labels }), spec('api:1', { after }), spec('job:1', { ...JOB, after })]),
    'succeeded',
  );
  t.is(sim.images(), 'api:1 web:2 web:2');
});

test('a service whose only node is away holds up no deployment, and later starts in its new version', (t) => {
  const sim = withoutNode('drained', spec('web:1'), spec('worker:1', ON_C));
  t.is(sim.deploy([spec('web:2'), spec('worker:1', ON_C)]), 'succeeded');
  t.is(sim.deploy([spec('web:3'), spec('worker:3', ON_C)]), 'succeeded');
  t.regex(taskWarningsOf(sim.view, sim.deployment()).join(), /^shop_worker: 1 of 1 replicas waits/);
  sim.node('c', { availability: 'active' });
  sim.advance(60_000);
  t.is(sim.images(), 'web:3 worker:3');
});

test('an update outside a deployment passes over the replica that waits', (t) => {
  const sim = withoutNode('drained', web('1'));
  sim.commit([{ kind: 'putService', service: { id: sim.idOf('web'), spec: web('2') } }]);
  sim.advance(60_000);
  t.is(sim.images(), 'web:2 web:2');
  t.is(sim.view.services.get(sim.idOf('web'))?.update?.state, 'completed');
});

test('a task that a drain keeps is not stopped for a version that finds no node, and holds up no other service', (t) => {
  const sim = new SimulatedStack();
  sim.node('c');
  sim.deploy([spec('web:1'), spec('worker:1', ON_C)]);
  sim.node('c', { availability: 'drain', labels: DRAIN_LABELS });
  sim.advance(600_000);
  sim.keepRunning('worker', 1);
  t.is(sim.deploy([spec('web:2'), spec('worker:1', ON_C)]), 'succeeded');
  t.is(sim.deploy([spec('web:3'), spec('worker:3', ON_C)]), 'rolled-back');
  t.is(sim.images(), 'web:2 worker:1');
});
