import test from 'ava';
import { checkEntry, visibleProjectsOf } from '#manager/access/tasks/ownership.ts';
import { taskCallerOf } from '#manager/access/tasks/services.ts';
import { checkServiceLabels } from '#manager/control/service-labels.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { callerOf } from '#test/support/routes.ts';
import { ShopCluster, specOf } from '../../orchestrator/policy/shop.ts';

function withWorker(): ShopCluster {
  const cluster = new ShopCluster();
  cluster.node('w');
  return cluster;
}

function labelled(labels: Record<string, string>, spec = specOf('shop_web')): ServiceSpec {
  return { ...spec, labels: { ...spec.labels, ...labels } };
}

function taskOf({ view }: ShopCluster, id: ServiceId): string {
  return view.tasks.byService(id).find(({ desired }) => desired === TaskState.Running)?.id ?? '';
}

test("a task's caller has the role of the label in its service's project, on its own node only", (t) => {
  const cluster = withWorker();
  const taskId = taskOf(cluster, cluster.deploy(labelled({ 'shoal.api': 'viewer' })));
  t.deepEqual(taskCallerOf(cluster.view, { taskId, nodeId: 'w' }), {
    ...{ name: 'service:shop_web', credential: taskId, address: '', project: 'shop' },
    rights: { isAdministrator: false, grants: [{ project: 'shop', role: 'viewer' }] },
  });
  for (const nodeId of ['m', undefined]) t.is(taskCallerOf(cluster.view, { taskId, nodeId }), undefined);
  const without = taskOf(cluster, cluster.deploy(specOf('shop_db')));
  for (const other of [without, '', 'no task'])
    t.is(taskCallerOf(cluster.view, { taskId: other, nodeId: 'w' }), undefined);
});

for (const [label, value] of [
  ['shoal.api', 'operator'],
  ['shoal.api.projects', '*'],
  ['shoal.api.read-only', 'true'],
] as const)
  test(`changing ${label} takes all rights from the old task, and replaces it`, (t) => {
    const cluster = withWorker();
    const id = cluster.deploy(labelled({ 'shoal.api': 'viewer' }));
    const old = taskOf(cluster, id);
    cluster.deploy(labelled({ 'shoal.api': 'viewer', other: 'label' }));
    t.truthy(taskCallerOf(cluster.view, { taskId: old, nodeId: 'w' }));
    const spec = labelled({ 'shoal.api': 'viewer', [label]: value });
    cluster.commit([{ kind: 'putService', service: { id, spec } }]);
    t.is(taskCallerOf(cluster.view, { taskId: old, nodeId: 'w' }), undefined);
    cluster.settle();
    t.not(taskOf(cluster, id), old);
  });

test("a service cannot have both the label and a mount in the socket's place", (t) => {
  for (const target of ['/var/run/docker.sock', '/run/docker.sock']) {
    const spec = specOf('shop_web', { mounts: [{ type: 'bind', source: '/run/shoal/docker.sock', target }] });
    t.notThrows(() => checkServiceLabels(spec));
    t.throws(() => checkServiceLabels(labelled({ 'shoal.api': 'viewer' }, spec)), {
      message: /remove that mount/,
    });
  }
});

test('a node learns the projects of those objects only that the caller may view', (t) => {
  const cluster = withWorker();
  const ids = ['shop', 'blog'].map((name) =>
    cluster.deploy(labelled({ 'shoal.http.host': `${name}.test` }, specOf(`${name}_web`))),
  );
  cluster.commit(
    ['shop', 'blog'].map((project) => ({
      kind: 'putOwner',
      owner: { id: `volume/${project}_data`, project },
    })),
  );
  const caller = callerOf('ann', { shop: 'viewer', default: 'viewer' });
  for (const [kind, names] of [
    ['service id', ids],
    ['service name', ['shop_web', 'blog_web']],
    ['host', ['shop.test', 'blog.test']],
    ['volume', ['shop_data', 'blog_data']],
  ] as const)
    t.deepEqual(visibleProjectsOf(cluster.view, caller, kind, [...names, 'unknown']), ['shop', '', ''], kind);
});

test('a volume without a record belongs to the project of the stack in its name', (t) => {
  const cluster = withWorker();
  cluster.commit([{ kind: 'putOwner', owner: { id: 'stack/store', project: 'shop' } }]);
  const caller = callerOf('ann', { shop: 'viewer', default: 'viewer' });
  t.deepEqual(visibleProjectsOf(cluster.view, caller, 'volume', ['store_cache', 'other_cache']), [
    'shop',
    '',
  ]);
});

test('exec is refused in a privileged task, also after its service has lost the privilege', (t) => {
  const cluster = withWorker();
  const operator = callerOf('ann', { shop: 'operator' });
  const id = cluster.deploy(specOf('shop_web', { privileged: true }));
  const old = taskOf(cluster, id);
  cluster.commit([{ kind: 'putService', service: { id, spec: specOf('shop_web') } }]);
  t.throws(() => checkEntry(cluster.view, operator, old), { code: 'FORBIDDEN', message: /privileged/ });
  const plain = taskOf(cluster, cluster.deploy(specOf('shop_db')));
  t.notThrows(() => checkEntry(cluster.view, operator, plain));
  t.throws(() => checkEntry(cluster.view, callerOf('bob', { blog: 'operator' }), plain), {
    code: 'NOT_FOUND',
  });
});
