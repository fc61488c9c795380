import test from 'ava';
import { addressLines } from '#deploy/cli/stack/plan-text.ts';
import type { DeploymentRequest } from '#proto/api/stacks.ts';
import { changeLines } from '#proto/text/plans/stack-plan-lines.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { file, publishing, StackLab, service } from '../deployments/api/stack-lab.ts';
import { outcomeOf, put, routed, USERS } from './routed.ts';

const host = 'shop.test';

function hostsOf({ view }: StackLab): string[] {
  return [...view.services.all()]
    .flatMap(({ spec }) => routesOf(spec).map(({ hosts }) => `${spec.name} ${hosts.join()}`))
    .sort();
}

function withUsers(text: string): DeploymentRequest {
  return { Services: [routed('web', { host, 'basic-auth': 'users' })], Secrets: [file('shop_users', text)] };
}

test('a plan names all problems of routes', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy({ Services: [routed('blog_web', { host })] }, 'blog');
  const Services = [
    routed('a', { host }),
    routed('b', { host: 'b.test', 'forward-auth': 'auth/verify' }),
    routed('c', { host: 'b.test', 'basic-auth': 'users' }),
    service('d', publishing(80)),
  ];
  t.deepEqual(
    (await lab.problems({ Services })).map((problem) => problem.split(': ').slice(0, 3).join(': ')),
    [
      'service a: labels: shop.test/ is already routed to service blog_web',
      'service c: labels: b.test/ is already routed to service shop_b',
      'service c: labels: label shoal.http.basic-auth=users',
      'service b: labels: label shoal.http.forward-auth=auth/verify',
      'service d: ports: port 80 cannot be both published by service shop_d and used for the routes of service shop_a',
    ],
  );
});

test('services may exchange hosts, take them from a service that leaves, and go back', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy({ Services: [routed('a', { host: '1.test' }), routed('b', { host: '2.test' })] });
  await lab.deploy({ Services: [routed('a', { host: '2.test' }), routed('b', { host: '1.test' })] });
  const renamed = { Services: [routed('a', { host: '2.test' }), routed('c', { host: '1.test' })] };
  t.regex((await lab.problems({ ...renamed, KeepOthers: true })).join(), /already routed to service shop_b/);
  await lab.deploy(renamed);
  t.deepEqual(hostsOf(lab), ['shop_a 2.test', 'shop_c 1.test']);
  t.is(outcomeOf(await lab.api.call('POST', '/shoal/stacks/shop/rollback?deployment=1')), 'ok');
  await lab.settle();
  t.deepEqual(hostsOf(lab), ['shop_a 1.test', 'shop_b 2.test']);
});

test('routes may replace the proxy of a stack in one deployment', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy({ Services: [service('proxy', publishing(443)), service('web')] });
  await lab.deploy({ Services: [routed('web', { host })] });
  t.deepEqual(hostsOf(lab), ['shop_web shop.test']);
});

test('an unfinished deployment holds its hosts, and a rollback cannot take one from another service', async (t) => {
  await using lab = await StackLab.open();
  await lab.submit({ Services: [routed('web', { host })] });
  t.regex(await put(lab.api, routed('blog_web', { host })), /already routed to service shop_web/);
  await lab.settle();
  await lab.deploy({ Services: [routed('web', { host: 'new.test' })] });
  t.is(await put(lab.api, routed('blog_web', { host })), 'ok');
  t.regex(
    outcomeOf(await lab.api.call('POST', '/shoal/stacks/shop/rollback')),
    /cannot roll back to deployment 1: service shop_web: .* routed to service blog_web/,
  );
});

test('a waiting deployment fails if the one before it takes its host', async (t) => {
  await using lab = await StackLab.open();
  for (const name of ['a', 'b']) await lab.submit({ Services: [routed(name, { host })], KeepOthers: true });
  await lab.settle();
  t.deepEqual(hostsOf(lab), ['shop_a shop.test']);
  t.regex(
    lab.view.deployments.byStack('shop')[1]?.status.failure?.message ?? '',
    /already routed to service shop_a/,
  );
});

test('a secret that only a label names is checked, gets versions, goes back, and stays while the label does', async (t) => {
  await using lab = await StackLab.open();
  const current = (): string =>
    Buffer.from(lab.view.secrets.byName('shop_users')?.spec.data ?? []).toString();
  await lab.deploy(withUsers(USERS));
  t.regex((await lab.problems(withUsers('ann:secret'))).join(), /secret shop_users cannot be used/);
  await lab.deploy(withUsers(`${USERS}#2`));
  t.is(current(), `${USERS}#2`);
  await lab.api.call('POST', '/shoal/stacks/shop/rollback');
  await lab.settle();
  t.is(current(), USERS);
  await lab.deploy({ Services: [...withUsers('').Services, service('other')] });
  t.is(current(), USERS);
  t.is(lab.view.services.byName('shop_web')?.tasksMade, 1);
});

test('a deployment cannot remove the service of forward authentication', async (t) => {
  await using lab = await StackLab.open();
  const web = routed('web', { host, 'forward-auth': 'auth/verify' });
  await lab.deploy({ Services: [web, routed('auth', { host: 'auth.test' })] });
  t.regex((await lab.problems({ Services: [web] })).join(), /the route needs service auth/);
});

test('a plan shows what happens to each address, and warns of lost addresses and protections', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy({
    Services: [
      routed('a', { host: '1.test,2.test,3.test' }),
      routed('b', { host: '4.test', allow: '::1', maintenance: 'true' }),
    ],
  });
  const plan = await lab.plan({
    Services: [routed('a', { host: '1.test,5.test' }), routed('b', { host: '2.test,4.test' })],
  });
  t.deepEqual(
    changeLines(plan).filter((line) => line.startsWith('route')),
    [
      'route https://2.test: move from shop_a to shop_b',
      'route https://3.test: remove (shop_a)',
      'route https://4.test: update (shop_b)',
      'route https://5.test: create (shop_a)',
    ],
  );
  t.deepEqual(
    plan.Dangers.map(({ Message }) => Message),
    [
      'https://3.test is no longer routed to the service',
      'https://4.test loses the protection of shoal.http.allow',
    ],
  );
  t.is(addressLines(plan).length, 4);
});
