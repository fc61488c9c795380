import test from 'ava';
import { checkRules, ruleProblems, withRulesOnService } from '#manager/control/network-rules.ts';
import { networkRulesOf } from '#manager/orchestrator/policy/network-rules.ts';
import { serviceSpec } from '#proto/convert/service.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';

const FROM = 'shoal.network.allow-from';

function specOf(name: string, labels: LabelMap = {}, stack = 'shop'): ServiceSpec {
  return {
    ...{ name: `${stack}_${name}`, labels: { [STACK_LABEL]: stack, ...labels } },
    ...{ mode: { kind: 'replicated', replicas: 1 }, task: { container: { image: 'web' } } },
  };
}

function storeWith(...specs: ServiceSpec[]) {
  return openTestStoreWith(
    specs.map((spec) => ({ kind: 'putService', service: { id: spec.name as ServiceId, spec } })),
  );
}

test('network rules: a missing service is refused, unless it may still come or the stored rules name it', async (t) => {
  await using at = await storeWith(specOf('db', { [FROM]: 'gone' }), specOf('web'), specOf('api', {}, 'pay'));
  const check = (allowFrom: string, isAlone: boolean) =>
    checkRules(at.store.view(), specOf('db', { [FROM]: allowFrom }), { isAlone });
  t.deepEqual(check('web, shop_web, pay_api, db', true), []);
  t.throws(() => check('api', true), { message: /service api, which does not exist/ });
  t.regex(check('wbe', false).join(), /did you mean web\?/);
  t.is(check('gone, web', true).length, 1);
});

test('network rules: a preview may keep the names of other stacks, and none may name a sidecar', async (t) => {
  await using at = await storeWith();
  const others = [
    specOf('api', {}, 'pay'),
    specOf('web', {}, 'shop-x'),
    specOf('log', { 'shoal.join.service': 'web' }, 'shop-x'),
  ];
  const problemsOf = (allowFrom: string) =>
    ruleProblems(at.store.view(), specOf('db', { [FROM]: allowFrom }, 'shop-x'), others, 'shop');
  t.deepEqual(problemsOf('web, shop_web, pay_api'), []);
  t.regex(problemsOf('log')[0]?.message ?? '', /write the rules for web/);
});

test('network rules: a deployment cannot remove a service that they still name', async (t) => {
  const db = specOf('db', { [FROM]: 'web' });
  await using at = await storeWith(db, specOf('web'));
  const [problem] = ruleProblems(at.store.view(), db, [db, specOf('site')], undefined);
  t.deepEqual(problem?.missing, { isStored: false });
  t.regex(problem?.message ?? '', /service web, which this deployment removes/);
});

test('network rules: a host name that leads to a service is refused', async (t) => {
  const on = (spec: ServiceSpec, target: string, ...aliases: string[]): ServiceSpec => ({
    ...spec,
    task: { ...spec.task, networks: [{ target, aliases }] },
  });
  await using at = await storeWith(
    on(specOf('db'), 'back', 'db.internal'),
    on(specOf('far'), 'other', 'far.test'),
  );
  const check = (allowTo: string) =>
    checkRules(at.store.view(), on(specOf('web', { 'shoal.network.allow-to': allowTo }), 'back'), {
      isAlone: true,
    });
  for (const host of ['tasks.db', 'DB.back:5432', 'tasks.shop_db', 'db.internal'])
    t.throws(() => check(host), { message: /leads to a service: write db instead/ });
  t.deepEqual(check('db, db.test, far.test, *.internal'), []);
});

test('network rules: a pre_start hook counts as its service', async (t) => {
  const mode = { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 } as const;
  await using at = await storeWith({ ...specOf('web-pre-start-1'), mode });
  const view = at.store.view();
  t.is(networkRulesOf(view, view.services.byName('shop_web-pre-start-1') as Service).service, 'shop_web');
});

test("network rules: a container's label that contradicts the service's is refused", (t) => {
  const task = { container: { image: 'web', labels: { [FROM]: 'web' } } };
  t.deepEqual(withRulesOnService({ ...specOf('db'), task }), specOf('db', { [FROM]: 'web' }));
  t.throws(() => withRulesOnService({ ...specOf('db', { [FROM]: 'none' }), task }), {
    message: /set only the service's/,
  });
});

test('network rules: a service with them needs nodes of 0.7.0', (t) => {
  t.is(serviceSpec.needOf?.(specOf('db', { [FROM]: 'none' }))?.release, '0.7.0');
  t.is(serviceSpec.needOf?.(specOf('db')), undefined);
});
