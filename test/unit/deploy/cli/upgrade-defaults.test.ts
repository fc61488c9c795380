import test from 'ava';
import type { DefaultsFacts } from '#deploy/cli/upgrade/defaults/facts.ts';
import { changedDefaults } from '#deploy/cli/upgrade/defaults/risks.ts';
import type { CredentialView, UserView } from '#proto/api/access.ts';
import type { ContainerSpec, LabelMap, ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';

const NOTHING: DefaultsFacts = {
  ...{ services: [], networks: new Map(), projects: [], previews: [], users: [], credentials: [] },
  ...{ isTrial: false, hasWorkers: false, swarmLabels: {} },
};

interface Parts {
  readonly networks?: readonly string[];
  readonly labels?: LabelMap;
  readonly container?: Partial<ContainerSpec>;
}

function service(name: string, { networks = [], labels, container }: Parts = {}): ServiceSpec {
  const [stack = '', alias = ''] = name.split('_');
  return {
    name,
    labels: { [STACK_LABEL]: stack, ...labels },
    mode: { kind: 'replicated', replicas: 1 },
    task: {
      container: { image: 'web:1', ...container },
      networks: networks.map((target) => ({ target, aliases: [alias] })),
    },
  };
}

/** Returns the names in the risk that has these words. */
function named(words: string, facts: Partial<DefaultsFacts>): string | undefined {
  const found = changedDefaults({ ...NOTHING, ...facts }).find(({ what }) => what.includes(words));
  return found?.what.split(': ').at(-1);
}

test('changed defaults: an empty cluster has no risk', (t) => {
  t.deepEqual(changedDefaults(NOTHING), []);
});

test('changed defaults: name the services without a grant for metadata, nodes or networks', (t) => {
  const services = [
    service('shop_web', { networks: ['n1', 'n2', 'n3'], labels: { 'shoal.reach.metadata': 'true' } }),
    service('shop_job'),
    service('shop-one_web'),
  ];
  const networks = new Map(Object.entries({ n1: 'shop_default', n2: 'proxy', n3: 'mail' }));
  const shop = { Name: 'shop', Services: ['shop_web', 'shop_job'], Networks: ['shop_default'] };
  const facts = {
    services,
    networks,
    previews: ['shop-one'],
    projects: [{ ...shop, Exceptions: ['network=proxy'] }],
  };
  t.is(named('metadata', facts), 'shop_job, shop-one_web');
  t.is(named('their own project', facts), 'shop_web (mail), shop_job (bridge)');
  t.is(named('no port of a node', facts), 'shop-one_web');
  t.is(named('nothing outside', { ...facts, isTrial: true }), 'shop_web, shop_job, shop-one_web');
});

test('changed defaults: name the services whose short names clash, and those with refused mounts', (t) => {
  const mount = (type: 'volume' | 'bind', target: string) => ({ container: { mounts: [{ type, target }] } });
  const services = [
    service('a_db', { networks: ['shared'], ...mount('volume', '/dev') }),
    service('b_db', { networks: ['shared'], ...mount('volume', '/dev/shm') }),
    service('c_db', { networks: ['own'], ...mount('bind', '/sys') }),
  ];
  t.is(named('short name', { services }), 'a_db, b_db');
  t.is(named('a mount at', { services }), 'a_db');
});

test('changed defaults: name the tokens whose maker is gone, is a namesake, or has lost a role', (t) => {
  const rights = (Role: 'viewer' | 'deployer') => ({
    Administrator: false,
    Grants: [{ Project: 'shop', Role }],
  });
  const user = (Name: string, role: 'viewer' | 'deployer', CreatedAt = '2026-01-01'): UserView => ({
    ...{ Name, CreatedAt, HasPassword: false },
    ...rights(role),
  });
  const token = (Origin: string): CredentialView => ({
    ...{ ID: Origin, Kind: 'token', Name: `of-${Origin}`, Origin, CreatedAt: '2026-06-01', ExpiresAt: '' },
    ...rights('deployer'),
  });
  const users = [user('stays', 'deployer'), user('demoted', 'viewer'), user('new', 'deployer', '2026-07-01')];
  const credentials = ['administrator', 'stays', 'demoted', 'new', 'gone'].map(token);
  t.is(named('tokens', { users, credentials }), 'of-demoted, of-new, of-gone');
  t.is(named('viewers', { users, credentials }), 'demoted');
});

test("changed defaults: name workers' tags unless the cluster has chosen, and the repository", (t) => {
  const services = [service('a_web'), service('a_built', { container: { image: 'web@sha256:1' } })];
  t.is(named('only workers', { services, hasWorkers: true }), 'a_web');
  const swarmLabels = { 'shoal.worker-images': 'warn', 'shoal.backup.repository': '/backups' };
  t.is(named('only workers', { services, hasWorkers: true, swarmLabels }), undefined);
  t.is(named('password', { swarmLabels }), '/backups');
});
