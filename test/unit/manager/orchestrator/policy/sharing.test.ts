import test from 'ava';
import { admissionWarnings } from '#manager/orchestrator/policy/admission.ts';
import { checkProjectPolicy, projectPolicyWarnings } from '#manager/orchestrator/policy/grants.ts';
import { serviceViolations, volumeViolations } from '#manager/orchestrator/policy/violations.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { operationOn } from '#test/support/volume-rows.ts';
import { ShopCluster, specOf } from './shop.ts';

/** `shop` and `blog` may use the network `proxy` of the default project, and each has one of its own. */
function sharing(): ShopCluster {
  const sim = new ShopCluster();
  sim.node('w');
  sim.network('proxy');
  for (const project of ['shop', 'blog']) {
    sim.network(`${project}_default`, project);
    sim.allow(project, 'network=proxy');
  }
  return sim;
}

function refused(sim: ShopCluster, spec: ServiceSpec, project?: string): string[] {
  return serviceViolations(sim.subject(project), spec).map(({ found }) => found);
}

function aliasesOf(sim: ShopCluster, id: ServiceId): unknown {
  return sim.running(id)[0]?.networks.map(({ aliases }) => aliases);
}

test('networks: that of another project needs an exception', (t) => {
  const sim = sharing();
  t.deepEqual(refused(sim, specOf('shop_web', {}, 'shop_default', 'proxy')), []);
  t.deepEqual(refused(sim, specOf('shop_web', {}, 'blog_default')), ['the network blog_default']);
});

test("shared networks: a member's service does not answer to its short name", (t) => {
  const sim = sharing();
  const db = sim.deploy(specOf('shop_db', {}, 'shop_default', 'proxy'));
  const ofOwner = sim.deploy(specOf('edge_db', {}, 'proxy'));
  const ofAdministrator = sim.service('edge_mail', specOf('edge_mail', {}, 'proxy'));
  sim.allow('shop');
  sim.scale(db, 0);
  sim.settle();
  sim.scale(db, 1);
  sim.settle();
  t.deepEqual(aliasesOf(sim, db), [['db'], undefined], 'also after the exception was withdrawn');
  t.deepEqual(aliasesOf(sim, ofOwner), [undefined]);
  t.deepEqual(aliasesOf(sim, ofAdministrator), [['mail']]);
});

test("shared networks: other names are refused, also for the network's owner", (t) => {
  const sim = sharing();
  const web = specOf('shop_web', {}, 'proxy');
  const networks = [{ target: 'proxy', aliases: ['blog_db'] }];
  const aliased = { ...web, task: { ...web.task, networks } };
  for (const project of ['shop', 'default'])
    t.deepEqual(refused(sim, aliased, project), [
      'the alias or host name blog_db on the shared network proxy',
    ]);
  t.deepEqual(refused(sim, specOf('shop_web', { hostname: 'db' }, 'proxy')), [
    'the alias or host name db on the shared network proxy',
  ]);
  const alone = (name: string): ServiceSpec => ({
    name,
    mode: web.mode,
    task: { ...web.task, networks: [{ target: 'proxy' }] },
  });
  for (const name of ['db', 'blog_db'])
    t.deepEqual(refused(sim, alone(name)), [`the name ${name} on the shared network proxy`]);
  t.deepEqual(refused(sim, alone('shop_web-run-1')), []);
});

test('grants: a network on which services rely on short names cannot be shared', (t) => {
  const sim = sharing();
  sim.deploy(specOf('blog_db', {}, 'blog_default', 'proxy'));
  t.notThrows(() => checkProjectPolicy(sim.view, 'shop'));
  sim.allow('shop', 'network=blog_default');
  t.throws(() => checkProjectPolicy(sim.view, 'shop'), {
    message: /service blog_db would lose its short name/,
  });
});

test('grants: no bind may be below a writable one', (t) => {
  const sim = new ShopCluster('bind=/srv/shop');
  for (const exception of ['bind=/srv/shop/logs:ro', 'bind=/srv']) {
    sim.allow('blog', exception);
    t.throws(() => checkProjectPolicy(sim.view, 'blog'), { message: /is below the writable/ }, exception);
  }
  sim.allow('blog', 'bind=/srv:ro', 'bind=/srv/shopping', 'bind=/srv/shop');
  t.notThrows(() => checkProjectPolicy(sim.view, 'blog'));
});

test('grants: exceptions that lead to root come with a warning', (t) => {
  const warnings = (exception: string): number =>
    projectPolicyWarnings(new ShopCluster('managers', exception).view, 'shop').length;
  for (const each of [
    'privileged',
    'bind=/',
    'bind=/var/run/docker.sock:ro',
    'capability=SYS_ADMIN',
    'network=host',
  ])
    t.is(warnings(each), 1, each);
  for (const each of ['bind=/srv/data', 'bind=/var/www', 'capability=NET_ADMIN'])
    t.is(warnings(each), 0, each);
});

test("volumes: one that an administrator's privileged service uses is closed to the project", (t) => {
  const sim = sharing();
  const mounting = (source: string) => ({ mounts: [{ type: 'volume', source, target: '/data' } as const] });
  sim.service('shop_root', specOf('shop_root', { ...mounting('shop_data'), privileged: true }));
  sim.settle();
  for (const source of ['shop_data', 'shop_{{"data"}}', 'shop_ {{- "data"}}'])
    t.regex(
      refused(sim, specOf('shop_web', mounting(source))).join(),
      /service shop_root uses with rights/,
      source,
    );
  t.deepEqual(refused(sim, specOf('shop_web', mounting('shop_other'))), []);
  t.is(volumeViolations(sim.subject(), sim.view.volumes.get('shop_data') ?? { id: '', users: [] }).length, 1);
});

test('volumes: a move to a manager needs the exception', (t) => {
  const subject = sharing().subject();
  const moveTo = (node: string): unknown =>
    volumeViolations(subject, { id: 'shop_data', users: [], operation: operationOn(node) })[0]?.exception;
  t.deepEqual([moveTo('m'), moveTo('w')], ['managers', undefined]);
});

test('networks: a service that is attached without the exception gets a warning with the command', (t) => {
  const sim = sharing();
  const spec = specOf('shop_web', {}, 'shop_default', 'proxy');
  const id = sim.deploy(spec);
  t.deepEqual(admissionWarnings(sim.view, id, spec), []);
  sim.allow('shop');
  t.regex(admissionWarnings(sim.view, id, spec).join(), /^on the network proxy, .* --allow network=proxy/);
});
