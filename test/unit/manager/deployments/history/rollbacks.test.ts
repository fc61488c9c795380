import test from 'ava';
import { specOfRevision } from '#manager/control/revisions.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import { sized } from '#test/support/suite.ts';
import { ONCE } from '../../orchestrator/updates/deployed-stack.ts';
import { ControlledStack } from './controlled-stack.ts';

/** A stack whose service web rolls back by itself, unless `pauses`. */
function shop(pauses = false): ControlledStack {
  const stack = new ControlledStack();
  stack.fields.web = { update: { failureAction: pauses ? 'pause' : 'rollback' } };
  return stack;
}

const STEPS: Readonly<Record<string, (stack: ControlledStack, words: string) => unknown>> = {
  docker: (stack, images) => stack.dockerDeploy(images),
  'docker-unfinished': (stack, images) => stack.dockerDeploy(images, 1_000),
  shoal: (stack, images) => stack.shoalDeploy(images),
  'shoal-unfinished': (stack, images) => stack.shoalDeploy(images, 1_000),
  update: (stack, image) => stack.updateByHand(image),
  scale: (stack, name) => stack.scale(name, 2),
  rollback: (stack) => stack.rollBack(),
  'rollback-unfinished': (stack) => stack.rollBack(undefined, 0),
  remove: (stack, name) => stack.sim.removeService(stack.service(name).id),
};

async function play(stack: ControlledStack, steps: string): Promise<void> {
  for (const step of steps.split(', ')) {
    const [verb = '', ...words] = step.split(' ');
    await STEPS[verb]?.(stack, words.join(' '));
  }
}

/** What follows two good deployments, the second of `web:1 worker:1`, and the images after a rollback. */
const SEQUENCES = [
  ['docker web:bad worker:2', 'web:1 worker:1'],
  ['docker worker:2 web:bad, docker worker:3 web:bad2', 'web:1 worker:1'],
  ['docker web:bad worker:2, docker worker:2 web:bad', 'web:1 worker:1'],
  ['docker-unfinished web:bad worker:2, docker-unfinished web:bad2 worker:3', 'web:1 worker:1'],
  ['docker-unfinished web:bad worker:2, docker web:3 worker:3, docker web:bad worker:4', 'web:3 worker:3'],
  ['docker-unfinished web:2 worker:2', 'web:1 worker:1'],
  ['docker-unfinished web:2 worker:2, docker web:3 worker:3', 'web:2 worker:2'],
  ['docker web:2 worker:2', 'web:1 worker:1'],
  ['docker web:2 worker:2, rollback', 'web:0 worker:0'],
  ['docker web:2 worker:2, rollback-unfinished', 'web:1 worker:1'],
  ['docker web:2 worker:2, rollback, rollback', 'web:0 worker:0'],
  ['docker web:2 worker:2, rollback, docker web:3 worker:3', 'web:1 worker:1'],
  ['docker web:bad worker:2, rollback, docker web:bad worker:3', 'web:1 worker:1'],
  ['docker web:bad worker:2, docker web:1 worker:1', 'web:0 worker:0'],
  ['docker worker:1 web:2, docker worker:bad web:2', 'web:2 worker:1'],
  ['docker web:bad worker:2, scale worker', 'web:1 worker:1'],
  ['docker web:bad worker:2, scale worker, docker web:bad worker:3', 'web:1 worker:1'],
  ['scale web, docker worker:2 web:bad', 'web:1 worker:1'],
  ['shoal web:2 worker:2, scale web', 'web:1 worker:1'],
  ['shoal web:2 worker:2, shoal web:bad worker:3, scale web', 'web:2 worker:2'],
  ['update web:fix, docker worker:2 web:bad', 'web:fix worker:1'],
  ['update web:fix', 'web:1 worker:1'],
  ['docker web:1 worker:bad, update web:fix, update web:fix2', 'web:1 worker:1'],
  ['docker cache:bad web:2 worker:2, docker cache:bad web:bad worker:3', 'cache:bad web:1 worker:1'],
  [
    'docker cache:bad web:1 worker:1, docker cache:bad web:2 worker:2, docker cache:bad web:bad worker:3',
    'cache:bad web:2 worker:2',
  ],
  ['docker cache:1 web:bad worker:2', 'cache:1 web:1 worker:1'],
  ['docker web:bad worker:2, remove worker', 'web:1'],
  ['shoal web:bad worker:2', 'web:1 worker:1'],
  ['shoal web:2 worker:2', 'web:1 worker:1'],
  ['shoal-unfinished web:2 worker:2', 'web:1 worker:1'],
  ['shoal web:2 worker:2, shoal web:bad worker:3', 'web:2 worker:2'],
  ['shoal web:2 worker:2, docker worker:3 web:bad', 'web:2 worker:2'],
  ['shoal web:2 worker:2, shoal web:3 cache:3', 'web:2 worker:2'],
  ['shoal web:2 worker:2, remove worker', 'web:2 worker:2'],
] as const;

for (const [index, [steps, images]] of SEQUENCES.entries())
  test(`stack rollback: after ${steps}, the stack has ${images}`, async (t) => {
    for (const pauses of steps.includes('web:bad')
      ? sized({ short: [index % 2 === 0], full: [false, true] })
      : [false]) {
      const stack = shop(pauses);
      await play(stack, `docker web:0 worker:0, docker web:1 worker:1, ${steps}, rollback`);
      t.is(stack.images, images, stack.history.join('\n'));
      t.is(stack.running('web')[0], /web:\S+/.exec(images)?.[0]);
    }
  });

test('stack history: has one numbering for all kinds of deployments, and none for an automatic rollback', async (t) => {
  const stack = shop();
  await play(stack, 'docker web:1 worker:1, docker web:bad worker:2, docker worker:3 web:bad');
  await play(stack, 'shoal web:4 worker:4, shoal web:bad worker:5, docker worker:4 web:bad');
  await play(stack, 'docker web:7 worker:4, scale web, rollback, docker-unfinished web:9 worker:4');
  t.deepEqual(stack.history, [
    '1 succeeded web worker',
    '2 failed web worker',
    '3 failed web worker',
    '4 succeeded web worker',
    '5 rolled-back web worker',
    '6 rolled-back web',
    '7 succeeded web',
    '8 succeeded web',
    '9 succeeded web',
    '10 running web',
  ]);
});

for (const steps of [
  'docker web:bad worker:1',
  'shoal web:bad worker:2',
  'docker web:bad worker:2, rollback',
])
  test(`stack rollback: after ${steps}, the stack runs the last good deployment and nothing is stored`, async (t) => {
    const stack = shop();
    await play(stack, `docker web:1 worker:1, ${steps}`);
    const { version } = stack.sim.view;
    t.deepEqual(await stack.rollBack(undefined, 0), { restores: 1, services: [], warnings: [] });
    t.is(stack.sim.view.version, version);
  });

test('stack rollback: without a good deployment it is refused, unless a number is given', async (t) => {
  const stack = shop();
  await play(stack, 'docker web:bad worker:1, docker web:bad2 worker:2');
  await t.throwsAsync(stack.rollBack(), {
    message: /^stack shop has no earlier deployment that succeeded: .*\(1, 2\)$/,
  });
  t.like(await stack.rollBack(1, 0), { restores: 1, deployment: 3 });
});

test('stack rollback: restores the spec of a job that was run again since, and neither runs it nor waits for it', async (t) => {
  const stack = shop(true);
  stack.fields.migrate = ONCE;
  stack.fields.web = { dependsOn: 'migrate:completed' };
  await play(
    stack,
    'docker migrate:0 web:0, docker migrate:1 web:1, docker migrate:1 web:1, docker migrate:1 web:2',
  );
  await play(stack, 'docker web:3 migrate:bad');
  t.is(
    stack.history.join(', '),
    '1 succeeded migrate web, 2 succeeded migrate web, 3 succeeded web, 4 failed migrate web',
  );
  const starts = stack.started.length;
  t.like(await stack.rollBack(), { restores: 3 });
  await stack.rollBack(2, 0);
  t.is(stack.images, 'migrate:1 web:1');
  t.deepEqual(stack.started.slice(starts), ['web:1']);
});

test('stack rollback: is refused as a whole if a secret was removed, and warns of later services', async (t) => {
  const stack = shop();
  const id = 'key' as SecretOrConfigId;
  stack.sim.commit([{ kind: 'putSecret', secret: { id, spec: { name: 'key', data: new Uint8Array(1) } } }]);
  const secrets = [{ id, name: 'key', target: { name: 'key', uid: '0', gid: '0', mode: 0o400 } }];
  stack.fields.worker = { task: { container: { image: '', secrets } } };
  await stack.dockerDeploy('web:1 worker:1');
  stack.fields.worker = { task: { container: { image: '' } } };
  await stack.dockerDeploy('web:2 worker:2 cache:2');
  t.regex(
    stack.rollbacks
      .prepare('shop')
      .warnings.map(({ Message }) => Message)
      .join(),
    /^service shop_cache was created after deployment 1, and stays/,
  );
  stack.sim.commit([{ kind: 'delete', table: 'secret', id }]);
  await t.throwsAsync(stack.rollBack(), {
    message:
      'stack shop cannot roll back to deployment 1: service shop_worker: secret not found: key. Nothing was changed',
  });
  t.is(stack.images, 'cache:2 web:2 worker:2');
});

for (const steps of ['docker web:bad', 'shoal web:bad'])
  test(`service rollback: after ${steps} went back, the failed spec is not restored`, async (t) => {
    const stack = shop(steps.startsWith('shoal'));
    await play(stack, `docker web:1, ${steps}`);
    const { id, version } = stack.service('web');
    await t.throwsAsync(stack.rollouts.rollBack(id, version), {
      message:
        /^service shop_web was rolled back already, and its previous spec, revision 2, is the one that was undone/,
    });
    await stack.dockerDeploy('web:2');
    await stack.rollouts.rollBack(id, stack.service('web').version);
    t.is(stack.images, 'web:1');
  });

test('history: a spec that replaces one that is going back counts as no rollback', async (t) => {
  const stack = shop(true);
  await play(stack, 'shoal web:1 worker:1, shoal-unfinished web:bad worker:2');
  t.is(stack.service('worker').update?.state, 'rollback_started');
  await stack.updateByHand('worker:3');
  t.is(stack.history.at(-1), '3 succeeded worker');
  const { id, version } = stack.service('worker');
  await stack.rollouts.rollBack(id, version);
  t.is(stack.images, 'web:1 worker:1');
});

test('service rollback: a revision is restored without waiting for a job that has failed', async (t) => {
  const stack = shop();
  stack.fields.migrate = ONCE;
  stack.fields.web = { dependsOn: 'migrate:completed' };
  await play(stack, 'docker migrate:1 web:1, docker migrate:2 web:2, docker migrate:bad web:3');
  const service = stack.service('web');
  await stack.rollouts.restore(service, specOfRevision(stack.sim.view, service, 1));
  stack.sim.settle();
  t.deepEqual(stack.running('web'), ['web:1']);
});

for (const [change, before, after] of [
  ['was renamed', 'web:1', 'app:2'],
  ['gave its port to another', 'app:1 web:1', 'app:2 web:2'],
] as const)
  test(`stack rollback: a service that ${change} gets its port back`, async (t) => {
    const stack = shop();
    const ports = [{ protocol: 'tcp', publishMode: 'ingress', targetPort: 80, publishedPort: 8080 }] as const;
    stack.fields.web = { endpoint: { ports } };
    stack.shoalDeploy(before);
    Object.assign(stack.fields, { web: { endpoint: {} }, app: { endpoint: { ports } } });
    stack.shoalDeploy(after);
    t.deepEqual(stack.service('app').endpoint?.ports, ports);
    await stack.rollBack();
    t.is(stack.images, before);
    t.deepEqual(stack.service('web').endpoint?.ports, ports);
    t.regex(stack.history.join(), /3 succeeded/);
  });
