import test from 'ava';
import { grantableRoles, mayCreateTokens, quotaRows } from '#deploy/console/model/lists/access.ts';
import { alertHref, openAlerts, silenceLines, silenceScopeText } from '#deploy/console/model/lists/alerts.ts';
import { auditFilters, resultState } from '#deploy/console/model/lists/audit.ts';
import { backupFaultsOf } from '#deploy/console/model/lists/backups.ts';
import { initialProject, projectLack, projectOptions } from '#deploy/console/model/lists/project-choice.ts';
import { isOpenable, routeProblems, routeRows } from '#deploy/console/model/lists/routes.ts';
import { configText } from '#deploy/console/model/lists/secrets.ts';
import { listedVolumes, placeOf } from '#deploy/console/model/lists/volumes.ts';
import type { ListedAlertView } from '#proto/api/alerts.ts';
import type { CertificateView, RouteView } from '#proto/api/ingress.ts';
import { AT, outcome, volumeView } from '../../../cli/volume/support.ts';

test('volumes: lost ones come first, and removed ones are left out', (t) => {
  const removed = volumeView({ Name: 'b', Followed: false, Users: [] });
  const listed = listedVolumes([
    volumeView({ Name: 'a' }),
    removed,
    volumeView({ Name: 'c', State: 'node down' }),
  ]);
  t.deepEqual(
    listed.map(({ Name }) => Name),
    ['c', 'a'],
  );
});

test('volumes: the data is the followed folder, or else the folders of all nodes', (t) => {
  const Copies = [
    { Kind: 'local', Node: 'w2', SizeBytes: 2 },
    { Kind: 'local', Node: 'w3', SizeBytes: 3 },
    { Kind: 'aside', Node: 'w4', SizeBytes: 100 },
  ] as const;
  t.deepEqual(placeOf(volumeView({ Copies })), { nodes: ['w1'] });
  t.deepEqual(placeOf(volumeView({ Copies, Followed: false })), { nodes: ['w2', 'w3'], SizeBytes: 5 });
});

test('volumes: a failed backup, a failed check and damage are each shown', (t) => {
  const faultsOf = (fields: Parameters<typeof volumeView>[0]): string[] =>
    backupFaultsOf(volumeView(fields)).map(({ state }) => state.text);
  const check = { Repository: '/r', Requested: false };
  t.deepEqual(
    faultsOf({ Outcomes: [outcome('backup'), outcome('move', 'no rsync')], RepositoryCheck: check }),
    [],
  );
  t.deepEqual(
    faultsOf({
      Outcomes: [outcome('backup', 'is full')],
      RepositoryCheck: { ...check, Error: 'EOF', Damage: 'lacks data' },
    }),
    ['backup failed', 'check failed', 'repository damaged'],
  );
});

function routeTo(
  Service: string,
  changes: Partial<RouteView>,
  certificate: Partial<CertificateView> = {},
): RouteView {
  const Host = `${Service}.test`;
  const Certificate = {
    Host,
    State: 'valid',
    Source: 'cluster',
    Provisional: false,
    ...certificate,
  } as const;
  const Hosts = [{ Host, Address: `https://${Host}`, Certificate }];
  const rest = { Name: '', Path: '/', Labels: {}, Tasks: [], Nodes: { Serving: 1, Total: 1 }, Problems: [] };
  return { Service, ServiceID: Service, State: 'ready', Hosts, ...rest, ...changes };
}

test('routes: errors come first, also of certificates, and a shared problem is told once', (t) => {
  const rows = routeRows([
    routeTo('a', {}),
    routeTo('b', { State: 'degraded', Problems: ['w3 is down'] }),
    routeTo('c', { Problems: ['w3 is down'] }, { State: 'failed', Message: 'no DNS record' }),
    routeTo('d', { State: 'invalid', Hosts: [], Problems: ['bad label'] }),
  ]);
  t.deepEqual(
    rows.map(({ route }) => route.Service),
    ['c', 'd', 'b', 'a'],
  );
  t.deepEqual(routeProblems(rows), [
    { text: 'w3 is down', addresses: ['https://c.test', 'https://b.test'] },
    { text: 'no DNS record', addresses: ['https://c.test'] },
    { text: 'bad label', addresses: ['d'] },
  ]);
});

test('routes: only the HTTP address of one host is a link', (t) => {
  const addresses = ['https://a.test/x', 'https://*.a.test', 'javascript:alert(1)'];
  t.deepEqual(
    addresses.map((Address) => isOpenable({ Address })),
    [true, false, false],
  );
});

test('configs: only UTF-8 is shown', (t) => {
  const data = [Buffer.from('grüß\n'), Buffer.from([0xff]), Buffer.from([65, 0])];
  t.deepEqual(
    data.map((bytes) => configText(bytes.toString('base64'))),
    ['grüß\n', undefined, undefined],
  );
});

function alertOf(Name: string, changes: Partial<ListedAlertView> = {}): ListedAlertView {
  const texts = { ID: Name, Key: Name, Name, Summary: `${Name} fails`, Cause: '', Next: '' };
  return {
    ...texts,
    Kind: 'crash-loop',
    Level: 'warning',
    Type: 'service',
    Effects: [],
    BeganAt: AT,
    ...changes,
  };
}

test('alerts: open errors come first, and lead to their objects', (t) => {
  const all = [
    alertOf('a'),
    alertOf('b', { EndedAt: AT }),
    alertOf('c', { Level: 'error', Type: 'host' }),
    alertOf('d', { Type: 'cluster' }),
  ];
  t.deepEqual(openAlerts(all).map(alertHref), ['#/routes?q=c', '#/services/a', undefined]);
});

test('alerts: the plan of a silence names what it matches, also through a stack', (t) => {
  const open = [
    alertOf('shop_web', { Stack: 'shop', Project: 'shop' }),
    alertOf('w1', { Kind: 'node-down' }),
  ];
  const matched = (values: object): string[] =>
    silenceLines({ name: '', project: '', kind: '', length: '2h', comment: '', ...values }, open).slice(2);
  t.deepEqual(matched({}), ['  shop_web fails', '  w1 fails']);
  t.deepEqual(matched({ name: 'shop' }), ['  shop_web fails']);
  t.deepEqual(matched({ kind: 'node-down' }), ['  w1 fails']);
  t.deepEqual(matched({ name: 'w1', project: 'shop' }), []);
  t.is(silenceScopeText({ Name: 'shop', Project: 'sales' }), 'all alerts of shop in project sales');
});

test('audit: the address gives only known filters, with days as hours', (t) => {
  const filters = auditFilters({ user: 'ann', since: '7d', limit: '10000' });
  t.deepEqual(Object.values(filters).filter(Boolean), ['ann', '168h']);
  t.deepEqual(resultState({ Result: 'refused', Status: 403 }), { tone: 'error', text: 'refused (403)' });
});

test('tokens: a user is offered only the own roles', (t) => {
  const ann = {
    Name: 'ann',
    Credential: '',
    Administrator: false,
    Grants: [{ Project: 'shop', Role: 'deployer' }],
  } as const;
  t.deepEqual(grantableRoles(ann, 'shop'), ['viewer', 'log-viewer', 'deployer']);
  t.deepEqual(grantableRoles(ann, '*'), []);
  t.is(grantableRoles({ ...ann, Administrator: true }, '*').at(-1), 'administrator');
  t.deepEqual([ann, { ...ann, Name: 'token:ci' }, { ...ann, Grants: [] }].map(mayCreateTokens), [
    true,
    false,
    false,
  ]);
});

test('projects: usage is shown with and without a quota', (t) => {
  const rows = quotaRows({
    Quota: { MemoryBytes: 2 ** 31 },
    Usage: { NanoCPUs: 25e7, MemoryBytes: 2 ** 29 },
  });
  t.deepEqual(
    rows.map(({ text }) => text),
    ['0.25, no quota', '512 MiB of 2 GiB', '0, no quota'],
  );
});

test('forms: among several projects, none is chosen for the user', (t) => {
  const values = (projects: string[]): string[] => projectOptions(projects).map(({ value }) => value);
  t.is(initialProject(['blog']), 'blog');
  t.deepEqual(values(['blog']), ['blog']);
  t.is(projectLack('blog'), undefined);
  const several = ['blog', 'default'];
  t.is(projectLack(initialProject(several)), 'Choose a project.');
  t.deepEqual(values(several), [initialProject(several), ...several]);
});
