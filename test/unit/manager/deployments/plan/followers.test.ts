import test from 'ava';
import { assert } from '#proto/base/assert.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { type Parts, SimulatedStack, START_FIRST, spec } from './simulated-stack.ts';

function following(image: string, other: string, more: Parts = {}): ServiceSpec {
  return spec(image, { ...more, after: other, labels: { ...more.labels, 'shoal.restart-with': other } });
}

function stackWith(db: string, worker: Parts = {}): ServiceSpec[] {
  return [
    spec(db),
    following('worker:1', 'db', worker),
    following('mail:1', 'worker'),
    spec('web:1', { after: 'db' }),
  ];
}

function deployed(worker: Parts = {}): SimulatedStack {
  const stack = new SimulatedStack();
  assert(stack.deploy(stackWith('db:1', worker)) === 'succeeded', 'the first deployment succeeds');
  return stack;
}

/** Returns the services that get new tasks while `work` runs, in the order in which those begin to run. */
function startsDuring(stack: SimulatedStack, work: () => void): string {
  const running = () =>
    ['mail', 'web', 'worker', 'db'].flatMap((name) =>
      stack.running(stack.idOf(name)).map(({ id }) => ({ id, name })),
    );
  const seen = new Set(running().map(({ id }) => id));
  const order: string[] = [];
  stack.invariant = () => {
    for (const { id, name } of running()) if (!seen.has(id) && seen.add(id)) order.push(name);
  };
  work();
  return order.join(' ');
}

for (const [title, more] of [
  ['a deployment', {}],
  ['a rollback', { restores: 1 }],
] as const)
  test(`restart-with: ${title} restarts the followers of an updated service after it, and only once`, (t) => {
    const stack = deployed();
    t.is(
      startsDuring(stack, () => t.is(stack.deploy(stackWith('db:2'), more), 'succeeded')),
      'db worker mail',
    );
    t.deepEqual(stack.unwritten(), []);
  });

test('restart-with: scaling a dependency restarts nothing', (t) => {
  const stack = deployed();
  const [, ...others] = stackWith('db:1');
  t.is(
    startsDuring(stack, () => stack.deploy([spec('db:1', { replicas: 2 }), ...others])),
    'db',
  );
});

test('restart-with: a follower with a change of its own is replaced once', (t) => {
  const stack = deployed();
  const services = stackWith('db:2').with(1, following('worker:2', 'db'));
  t.is(
    startsDuring(stack, () => stack.deploy(services)),
    'db worker mail',
  );
});

test('restart-with: a follower that does not start again fails the deployment', (t) => {
  const stack = deployed();
  stack.actsAs.set('worker:1', 'bad');
  t.not(stack.deploy(stackWith('db:2')), 'succeeded');
  t.is(stack.status().failure?.service, 'shop_worker');
});

test('restart-with: a follower needs no promotion of canaries', (t) => {
  const worker = { replicas: 3, labels: { 'shoal.update.canary': '1' } };
  t.is(deployed(worker).deploy(stackWith('db:2', worker)), 'succeeded');
});

for (const [readOnly, most] of [
  [false, 2],
  [true, 3],
] as const)
  test(`restart: a replica stops first only if it can write files of its own (read-only: ${readOnly})`, (t) => {
    const task = { container: { image: 'worker:1', readOnly } };
    const worker = { ...START_FIRST, replicas: 2, labels: { 'shoal.lifecycle': 'compose' }, task };
    const stack = deployed(worker);
    const counts = new Set<number>();
    stack.invariant = () => void counts.add(stack.running(stack.idOf('worker')).length);
    t.is(stack.deploy(stackWith('db:2', worker)), 'succeeded');
    t.deepEqual([Math.min(...counts), Math.max(...counts)], [most - 1, most]);
  });
