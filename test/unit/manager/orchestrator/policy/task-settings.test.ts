import test from 'ava';
import { serviceViolations } from '#manager/orchestrator/policy/violations.ts';
import { redactionsOf } from '#manager/projects/redaction.ts';
import { credentialHider } from '#proto/text/credentials.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';
import { ShopCluster, specOf } from './shop.ts';

function side(labels: LabelMap): ServiceSpec {
  const spec = specOf('shop_side');
  return { ...spec, labels: { ...spec.labels, ...labels } };
}

test('hooks and namespaces: privileged hooks and shared processes need the exception', (t) => {
  const hook = '[{"command":["a"],"privileged":true}]';
  for (const labels of [
    { 'shoal.hook.post-start': hook },
    { 'shoal.hook.pre-stop': hook },
    { 'shoal.join.service': 'web', 'shoal.join.namespaces': 'network,pid' },
  ]) {
    t.like(serviceViolations(new ShopCluster().subject(), side(labels)), [{ exception: 'privileged' }]);
    t.deepEqual(serviceViolations(new ShopCluster('privileged').subject(), side(labels)), []);
  }
});

test('namespaces: a service is closed to members if one that shares its namespaces has more rights', (t) => {
  const sim = new ShopCluster();
  const [web, joining] = [specOf('shop_web'), side({ 'shoal.join.service': 'web' })];
  const counts = (): number[] => [web, joining].map((spec) => serviceViolations(sim.subject(), spec).length);
  for (const spec of [web, joining]) sim.service(spec.name, spec);
  t.deepEqual(counts(), [0, 0]);
  sim.service(web.name, specOf(web.name, { privileged: true }));
  t.deepEqual(counts(), [0, 1]);
  sim.service(web.name, web);
  sim.service(joining.name, { task: specOf(joining.name, { privileged: true }).task });
  t.deepEqual(counts(), [1, 0]);
  sim.service('blog_web', specOf('blog_web'));
  t.is(serviceViolations(sim.subject(), side({ 'shoal.join.service': 'blog_web' })).length, 1);
});

test('hooks: viewers do not see their variables, and plans hide their passwords', (t) => {
  const sim = new ShopCluster();
  const hooks = '[{"command":["a"],"environment":["PASSWORD=sesame"]}]';
  const service = sim.get(sim.service('shop_side', side({ 'shoal.hook.pre-stop': hooks })));
  const redacted = redactionsOf(sim.view.cluster);
  const revisions = sim.view.revisionsOf(service.id).map(redacted.revision);
  const shown = [
    redacted.service(service),
    revisions,
    credentialHider([])('Labels.shoal.hook.pre-stop', hooks),
  ];
  t.notRegex(JSON.stringify(shown), /sesame/);
});
