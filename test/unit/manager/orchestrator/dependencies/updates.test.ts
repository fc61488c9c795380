import test from 'ava';
import { shownUpdateOf } from '#manager/orchestrator/updates/shown-status.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { DeployedStack, JOB, ONCE } from '../updates/deployed-stack.ts';

const WEB = 'service-shop_web' as ServiceId;
const MINUTE_MS = 60_000;

/** A running stack in which two replicas of web depend on the job migrate, and that on db. */
function shop(web: Partial<ServiceSpec> = {}, migrate: Partial<ServiceSpec> = ONCE): DeployedStack {
  const stack = new DeployedStack();
  stack.write('db', 'db:1');
  stack.write('migrate', 'migrate:1', { ...migrate, dependsOn: 'db:healthy' });
  const mode = { kind: 'replicated', replicas: 2 } as const;
  stack.write('web', 'web:1', { mode, ...web, dependsOn: 'migrate:completed' });
  stack.sim.settle();
  stack.sim.advance(1_000);
  return stack;
}

/** The state and message that docker's client sees. */
function shown({ sim }: DeployedStack, name: string): string {
  const status = shownUpdateOf(sim.view, sim.get(`service-shop_${name}` as ServiceId));
  return `${status?.state}: ${status?.message}`;
}

const ORDERS = [
  ['db', 'migrate', 'web'],
  ['db', 'web', 'migrate'],
  ['migrate', 'db', 'web'],
  ['migrate', 'web', 'db'],
  ['web', 'db', 'migrate'],
  ['web', 'migrate', 'db'],
];

for (const order of ORDERS) {
  test(`depends-on: written as ${order.join(', ')} with slow lookups, the new specs start in order`, (t) => {
    const stack = shop();
    t.deepEqual(stack.started, ['db:1', 'migrate:1', 'web:1'], 'the first deployment does not wait');
    for (const name of order) {
      stack.write(name, `${name}:2`);
      stack.sim.advance(8_000);
    }
    stack.sim.advance(MINUTE_MS);
    t.deepEqual(stack.started.slice(3), ['db:2', 'migrate:2', 'web:2']);
    t.is(shown(stack, 'web'), 'completed: update completed');
  });

  test(`depends-on: written as ${order.join(', ')}, a failed job pauses the update until it is repaired`, (t) => {
    const stack = shop();
    const deploy = (images: Record<string, string>): void => {
      for (const name of order) {
        stack.write(name, images[name] ?? 'db:1');
        stack.sim.advance(100);
      }
      stack.sim.advance(MINUTE_MS);
    };
    deploy({ web: 'web:2', migrate: 'migrate:bad' });
    const failure = 'job shop_migrate has failed in task shop_migrate.1: task: non-zero exit (1)';
    t.is(shown(stack, 'web'), `paused: update paused because ${failure}`);
    t.is(shown(stack, 'migrate'), `paused: ${failure}`);
    t.deepEqual(stack.running('web'), ['web:1', 'web:1']);
    t.false(stack.started.includes('web:2'));
    deploy({ web: 'web:2', migrate: 'migrate:2' });
    t.deepEqual(stack.running('web'), ['web:2', 'web:2']);
    t.deepEqual(stack.started.slice(-2), ['migrate:2', 'web:2']);
  });
}

test('depends-on: while an update waits or is paused, lost, ended and added tasks run the old spec', (t) => {
  for (const image of ['migrate:slow', 'migrate:bad']) {
    const stack = shop();
    const { sim } = stack;
    stack.write('migrate', image);
    stack.write('web', 'web:2', { mode: { kind: 'replicated', replicas: 3 } });
    sim.advance(60 * MINUTE_MS);
    if (image === 'migrate:slow')
      t.is(shown(stack, 'web'), 'updating: update in progress: waits for service migrate to complete');
    sim.nodeState('a', 'down');
    sim.settle();
    sim.report(sim.running(WEB).find(({ nodeId }) => nodeId === 'b') ?? t.fail(), {
      state: TaskState.Failed,
    });
    sim.scale(WEB, 4);
    sim.advance(MINUTE_MS);
    t.deepEqual(stack.running('web'), ['web:1', 'web:1', 'web:1', 'web:1']);
  }
});

test('depends-on: a global service that waits runs the old spec on a new node', (t) => {
  const stack = shop({ mode: { kind: 'global' } });
  stack.write('web', 'web:2');
  stack.write('migrate', 'migrate:slow');
  stack.sim.node('c');
  stack.sim.advance(MINUTE_MS);
  t.deepEqual(stack.running('web'), ['web:1', 'web:1', 'web:1']);
});

for (const [failureAction, state] of [
  ['rollback', 'rollback_completed'],
  ['continue', 'paused'],
] as const)
  test(`depends-on: with the failure action ${failureAction}, a failed job ends the update as ${state}`, (t) => {
    const stack = shop({ update: { failureAction } });
    stack.write('web', 'web:2');
    stack.write('migrate', 'migrate:bad');
    stack.sim.advance(MINUTE_MS);
    t.regex(shown(stack, 'web'), new RegExp(`^${state}: .* because job shop_migrate has failed`));
    t.is(stack.sim.tasks(WEB).length, 2, 'no task was replaced');
  });

test('depends-on: a job that is restarted without end stops the update, and its client does not wait', (t) => {
  const stack = shop({}, JOB);
  stack.write('web', 'web:2');
  stack.write('migrate', 'migrate:bad');
  stack.sim.advance(2 * MINUTE_MS);
  t.regex(shown(stack, 'web'), /^paused: .* job shop_migrate has failed/);
  t.regex(shown(stack, 'migrate'), /^paused: job shop_migrate has failed/);
});

for (const failureAction of ['pause', 'rollback'] as const)
  test(`depends-on: a failed update of db with the action ${failureAction} stops the job and the update behind it`, (t) => {
    const stack = shop();
    stack.write('web', 'web:2');
    stack.write('migrate', 'migrate:2');
    stack.sim.advance(100);
    stack.write('db', 'db:bad', { update: { failureAction } });
    stack.sim.advance(MINUTE_MS);
    t.regex(shown(stack, 'web'), /^paused: update paused because .*service shop_db/);
    t.regex(shown(stack, 'migrate'), /^paused: no task starts because .*service shop_db/);
    t.false(stack.started.includes('migrate:2') || stack.started.includes('web:2'));
  });

test('depends-on: a new service waits for the run of the job that the same deployment starts', (t) => {
  const stack = shop();
  stack.write('worker', 'worker:2', { dependsOn: 'migrate:completed' });
  stack.sim.advance(3_000);
  stack.write('migrate', 'migrate:bad');
  stack.sim.advance(MINUTE_MS);
  t.deepEqual(stack.running('worker'), []);
  t.regex(shown(stack, 'worker'), /^paused: no task starts because job shop_migrate has failed/);
  stack.write('migrate', 'migrate:2');
  stack.sim.advance(MINUTE_MS);
  t.deepEqual(stack.running('worker'), ['worker:2']);
  t.is(shown(stack, 'worker'), 'undefined: undefined');
});

test('depends-on: an update of one service waits 10 seconds for its stack; scaling and rollbacks do not', (t) => {
  const stack = shop();
  const { sim } = stack;
  stack.write('web', 'web:2');
  sim.advance(9_000);
  t.regex(shown(stack, 'web'), /waits briefly in case service migrate is updated, too$/);
  sim.advance(1_000);
  t.deepEqual(stack.running('web'), ['web:2', 'web:2']);
  stack.write('migrate', 'migrate:bad');
  sim.advance(MINUTE_MS);
  const update = {
    state: 'rollback_started',
    startedAtMs: sim.nowMs,
    message: '',
    targetVersion: 0,
  } as const;
  sim.commit([{ kind: 'rollBackService', serviceId: WEB, update }]);
  sim.settle();
  t.deepEqual(stack.running('web'), ['web:1', 'web:1']);
  sim.scale(WEB, 3);
  sim.settle();
  t.is(stack.running('web').length, 3);
});

test('depends-on: an update whose dependency makes no progress is paused at its deadline', (t) => {
  const stack = shop();
  stack.sim.removeService('service-shop_migrate' as ServiceId);
  stack.write('web', 'web:2');
  stack.sim.advance(10 * MINUTE_MS);
  t.regex(
    shown(stack, 'web'),
    /^paused: .* after 600 s it still waits for service migrate, which does not exist$/,
  );
});
