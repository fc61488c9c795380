import test from 'ava';
import { slotHostnameOf } from '#manager/orchestrator/hostnames/slots.ts';
import { mountsOf } from '#manager/orchestrator/volumes/bindings.ts';
import { putOwner } from '#manager/projects/names.ts';
import { scopedView } from '#manager/projects/scoped-view.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { projectOfName } from '#proto/types/access/owners.ts';
import type { Quota } from '#proto/types/access/project.ts';
import type { Service } from '#proto/types/objects.ts';
import type { Mount } from '#proto/types/specs.ts';
import { networkIdsOf } from '#proto/types/specs.ts';
import { STACK_LABEL, shortName } from '#proto/types/stacks.ts';
import { callerOf } from '#test/support/routes.ts';
import { saved, shop, TestedCluster } from './tested-cluster.ts';

function started(cluster: TestedCluster, Service = 'db'): Service[] {
  cluster.begin({ Check: 'true', Service });
  cluster.until('checking');
  return cluster.copies;
}

test('copy: has no network, port, mount, privilege or label that leads out of its stack', (t) => {
  const cluster = new TestedCluster();
  const bind = (source: string, readOnly: boolean): Mount => ({
    type: 'bind',
    source,
    target: source,
    readOnly,
  });
  const mounts: Mount[] = [
    saved('external', { 'shoal.backup.command': 'dump', 'shoal.backup.schedule': '@yearly' }),
    {
      type: 'volume',
      source: 'nfs',
      target: '/nfs',
      volume: { driver: { options: { type: 'nfs', device: ':/x' } } },
    },
    ...['/etc/db.conf', '/var/run/docker.sock', '/run', '/srv', '/srv/wal/old'].map((path) =>
      bind(path, true),
    ),
    bind('/srv/wal', false),
  ];
  cluster.member(
    'shop_db',
    { mounts, privileged: true, pidMode: 'host', capabilityAdd: ['CAP_SYS_ADMIN', 'CAP_CHOWN'] },
    {
      labels: { 'shoal.api': 'viewer', 'shoal.restore-test.schedule': '@yearly', 'traefik.enable': 'true' },
      task: {
        placement: { constraints: ['node.hostname==a'] },
        networks: [{ target: cluster.view.networks.byName('host')?.id ?? '', aliases: ['db'] }],
      },
      endpoint: { ports: [{ protocol: 'tcp', targetPort: 5432, publishedPort: 5432, publishMode: 'host' }] },
    },
  );
  cluster.backUp('external');
  const [db, check] = started(cluster) as [Service, Service];
  const { copy, view } = cluster;
  t.deepEqual(db.spec.labels, { 'shoal.names': 'compose', [STACK_LABEL]: copy });
  t.deepEqual(
    [db, check].map(({ spec }) => spec.task.networks?.[0]?.aliases),
    [['shop_db', 'db', 'shop-db-1'], []],
  );
  for (const { task, endpoint } of [db.spec, check.spec]) {
    t.is(endpoint?.ports, undefined);
    t.deepEqual(
      networkIdsOf(task).map((id) => view.networks.get(id)?.spec.internal),
      [true],
    );
    t.deepEqual(
      task.container.mounts?.map(({ source }) => source),
      [`${copy}_external`, `${copy}_nfs`, '/etc/db.conf'],
    );
    t.notRegex(JSON.stringify(task), /privileged|pidMode|SYS_ADMIN|device|repository|@yearly/);
  }
  t.is(cluster.until()?.error, undefined);
  t.deepEqual(cluster.leftovers, []);
});

test('copy: starts the owners of data and what they need, but no migration', (t) => {
  const cluster = shop();
  const needs = (services: string) => ({ labels: { 'shoal.depends-on': services } });
  const step = { command: ['true'], mounts: [saved('shop_data')] };
  for (const name of ['cache', 'search', 'mailer']) cluster.member(`shop_${name}`);
  cluster.member('shop_migrate', step, {
    ...needs('db:healthy'),
    mode: { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 },
  });
  cluster.member('shop_seed', step, { task: { restart: { condition: 'none' } } });
  cluster.member('shop_web', { mounts: [saved('shop_files')] }, needs('migrate:completed,shop_cache'));
  cluster.member('shop_api', {}, needs('search'));
  cluster.backUp('shop_files');
  const copies = started(cluster, 'api');
  const { copy } = cluster;
  t.deepEqual(
    copies.map(({ spec }) => shortName(copy, spec.name)),
    ['api-restore-check', 'cache', 'db', 'search', 'web'],
  );
  t.is(copies.at(-1)?.spec.labels?.['shoal.depends-on'], `${copy}_cache:started,${copy}_db:healthy`);
});

test('copy: each slot gets the backup and the host name of its original', (t) => {
  const cluster = new TestedCluster();
  cluster.commit([{ kind: 'putHostname', hostname: { id: 'shop_db.2', name: '0123456789ab' } }]);
  cluster.member(
    'shop_db',
    { mounts: [saved('{{.Service.Name}}-{{.Task.Slot}}')] },
    { mode: { kind: 'replicated', replicas: 2 } },
  );
  cluster.backUp('shop_db-1', 'shop_db-2');
  const [db] = started(cluster) as [Service];
  const { view, copy } = cluster;
  const slots = cluster
    .running(db.id)
    .map((task) => `${mountsOf(view, task)[0]?.source} ${slotHostnameOf(view, task)}`);
  t.deepEqual(slots.sort(), [`${copy}_shop_db-1 shop-db-1`, `${copy}_shop_db-2 0123456789ab`]);
  t.is(cluster.volume(`${copy}_shop_db-2`).data?.replacement?.kind, 'restore');
  t.deepEqual([cluster.until()?.error, cluster.leftovers], [undefined, []]);
});

test('copy: a folder of the project keeps its files, and does not get its first data again', (t) => {
  const folder = { 'shoal.volume.folder': './data', 'shoal.volume.folder.files': 'files:1' };
  const cluster = shop({}, { ...folder, 'shoal.volume.folder.data': 'data:1' });
  started(cluster);
  t.like(cluster.volume(`${cluster.copy}_shop_data`).labels, {
    ...folder,
    'shoal.volume.folder.data': undefined,
  });
});

function deployer(project: string): Caller {
  return callerOf('ann', { [project]: 'deployer' });
}

function inProject(quota: Quota): TestedCluster {
  const cluster = shop();
  const project = { id: 'team', quota, exceptions: ['backup-repository=/backups'], hosts: [], ports: [] };
  cluster.commit([{ kind: 'putProject', project }, putOwner('stack', 'shop', 'team')]);
  return cluster;
}

test("projects: a member's copy is confined, and hidden from other projects", (t) => {
  const cluster = inProject({ replicas: 2 });
  cluster.begin({}, deployer('team'));
  cluster.until('starting');
  t.deepEqual(
    [projectOfName(cluster.view, 'stack', cluster.copy), cluster.copies[0]?.isConfined],
    ['team', true],
  );
  const { restoreTests, volumes } = scopedView(cluster.view, deployer('default'), 'view');
  t.deepEqual([...restoreTests.all(), ...volumes.all()], []);
  t.deepEqual([cluster.until()?.error, cluster.leftovers], [undefined, []]);
});

test('projects: a test needs room in the quota, and the right to change the stack', (t) => {
  const cluster = inProject({ replicas: 2 });
  cluster.begin({ Check: 'true' }, deployer('team'));
  t.regex(cluster.until()?.error ?? '', /would have 3 replicas/);
  t.throws(() => cluster.begin({}, deployer('other')), { code: 'FORBIDDEN' });
  cluster.commit([putOwner('volume', 'shop_data', 'other')]);
  t.throws(() => cluster.begin({}, deployer('team')), { code: 'FORBIDDEN' });
  cluster.begin();
  t.regex(cluster.until()?.error ?? '', /belongs to another project/);
});
