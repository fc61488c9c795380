import test from 'ava';
import { DnsProviderError } from '#manager/ingress/dns/providers/provider.ts';
import { forceNewClusterChanges } from '#manager/leader/force-new-cluster.ts';
import { seededRandom } from '#proto/base/random.ts';
import { node, SELF } from '../../api/lab.ts';
import { A, B, C, DnsLab, FOREIGN, SHOP } from './lab.ts';

const OUTAGE = new DnsProviderError('unreachable', 'the provider is unreachable');

test('dns: a dead node leaves, and returns after a whole healthy minute, also with a new leader', async (t) => {
  await using lab = await DnsLab.enabled();
  await lab.power('off', 'b');
  t.deepEqual(lab.records(), [A, C]);
  await lab.power('on', 'b', 50);
  await lab.power('off', 'b', 0);
  await lab.power('on', 'b', 50);
  await lab.failOver();
  await lab.pass(55);
  t.deepEqual(lab.records(), [A, C]);
  await lab.pass(10);
  t.deepEqual(lab.records(), [A, B, C]);
});

test('dns: a node stays while its health check succeeds, and leaves before it is down if that fails', async (t) => {
  await using lab = await DnsLab.enabled();
  await lab.setState('a', 'down');
  await lab.setState('b', 'unknown');
  lab.dead.add('b').add('c');
  await lab.pass(6);
  t.deepEqual(lab.records(), [A, C]);
});

test('dns: the last AAAA record goes, the last A record stays, and the first healthy node replaces it at once', async (t) => {
  await using lab = await DnsLab.enabled();
  await lab.setAddresses('a', `${A},2001:DB8:0::1`);
  await lab.pass(3);
  t.deepEqual(lab.records(), [A, B, C, '2001:db8::1']);
  for (const id of ['a', 'b', 'c']) await lab.power('off', id);
  t.deepEqual(lab.records(), [C]);
  t.deepEqual(lab.problems, ['warning: DNS keeps its last addresses']);
  await lab.power('on', 'b');
  t.deepEqual(lab.records(), [B]);
});

test('dns: a private default address neither joins nor replaces public ones', async (t) => {
  await using lab = await DnsLab.enabled();
  const status = { state: 'ready', addr: '10.0.0.4' } as const;
  await lab.api.write(node('d', { status }), node('a', { status, labels: { 'shoal.ssh': `root@${A}` } }));
  await lab.pass(70);
  t.deepEqual(lab.problems, ['warning: node d is not in DNS']);
  await lab.api.write(...['a', 'b', 'c'].map((id) => node(id, { status })));
  await lab.pass(70);
  t.deepEqual(lab.records(), [A, B, C]);
});

test('dns: a later route gets a free name, but no foreign address, CNAME, or host of a foreign wildcard', async (t) => {
  await using lab = await DnsLab.enabled();
  lab.provider.set('mail.shop.test', 'AAAA', ['2001:db8::9']);
  lab.provider.set('cdn.shop.test', 'CNAME', ['cdn.example']);
  lab.provider.set('*.old.shop.test', 'A', [FOREIGN]);
  lab.provider.changes.length = 0;
  await lab.route(
    'late',
    'else.test',
    ...['mail', 'cdn', 'x.y.old', 'free'].map((name) => `${name}.${SHOP}`),
  );
  t.like(lab.provider.changes, [{ name: 'free.shop.test', add: [A, B, C] }, undefined]);
  t.deepEqual(
    (await lab.status()).Names.map(({ State }) => State),
    ['alias', 'outside', 'managed', 'foreign', 'managed', 'foreign'],
  );
  t.is(lab.problems.length, 2);
  await lab.enable({ Except: ['mail.shop.test'] });
  t.deepEqual(
    [lab.records('x.y.old.shop.test'), lab.records('mail.shop.test'), lab.problems],
    [[A, B, C], ['2001:db8::9'], []],
  );
});

test('dns: after edits by hand, a deleted record returns, an added one stays, and a moved name is given up', async (t) => {
  await using lab = await DnsLab.enabled();
  lab.provider.set(SHOP, 'A', [A, FOREIGN]);
  await lab.pass(310);
  t.deepEqual(lab.records(), [FOREIGN, A, B, C]);
  lab.provider.set(SHOP, 'A', [FOREIGN]);
  await lab.power('off', 'b');
  t.deepEqual(lab.records(), [FOREIGN]);
  t.deepEqual(lab.problems, ['warning: host shop.test has DNS records that do not follow the cluster']);
});

test('dns: records that were replaced by a wildcard do not return over it', async (t) => {
  await using lab = await DnsLab.enabled();
  await lab.route('api', 'api.shop.test');
  lab.provider.set('*.shop.test', 'A', [FOREIGN]);
  lab.provider.set('api.shop.test', 'A', []);
  await lab.power('off', 'b');
  t.deepEqual([lab.records('api.shop.test'), lab.problems.length], [[], 1]);
});

test('dns: without a route, a created name goes after a day, and a given one goes on following the cluster', async (t) => {
  await using lab = await DnsLab.open();
  lab.provider.set(SHOP, 'A', [A]);
  await lab.enable();
  await lab.route('preview', 'pr.shop.test');
  for (const name of ['web', 'preview']) await lab.removeService(name);
  await lab.power('off', 'b');
  t.deepEqual(lab.records('pr.shop.test'), [A, C]);
  await lab.failOver(() => lab.pass(24 * 3_600));
  await lab.power('off', 'c');
  t.deepEqual([lab.records(), lab.records('pr.shop.test'), lab.view.dnsNames.size], [[A], [], 1]);
});

test('dns: hosts below a wildcard cost no call when a node or the leader is lost, and checks write nothing', async (t) => {
  await using lab = await DnsLab.enabled();
  await lab.route(
    'previews',
    '*.pr.shop.test',
    ...Array.from({ length: 60 }, (_, at) => `n${at}.pr.shop.test`),
  );
  lab.provider.calls = 0;
  await lab.failOver();
  await lab.power('off', 'b');
  t.deepEqual(
    [lab.records('*.pr.shop.test'), lab.records('n1.pr.shop.test'), lab.provider.calls],
    [[A, C], [], 4],
  );
  await lab.pass(420);
  // The checks begin after five minutes: two managed names, and each minute one host for three calls.
  t.true(lab.provider.calls > 4 && lab.provider.calls <= 4 + 2 + 3 * 3, `${lab.provider.calls} calls`);
  // The first check of a name has forgotten the address whose TTL is over.
  t.deepEqual(lab.view.dnsNames.get(SHOP)?.cached, []);
  const { version } = lab.view;
  await lab.pass(320);
  t.is(lab.view.version, version);
});

test('dns: a rate limit is obeyed, and is one problem until it ends', async (t) => {
  await using lab = await DnsLab.enabled();
  await lab.route('api', 'api.shop.test');
  lab.provider.failure = new DnsProviderError('rate-limit', 'too many requests', 100_000);
  await lab.power('off', 'b');
  const { calls } = lab.provider;
  lab.provider.failure = undefined;
  await lab.pass(90);
  t.is(lab.provider.calls, calls);
  t.deepEqual(lab.problems, ['error: the DNS records of api.shop.test and 1 more cannot be updated']);
  await lab.pass(80);
  t.deepEqual([lab.records(), lab.problems], [[A, C], []]);
});

test('dns: during an outage names are retried one by one, and after it all at once', async (t) => {
  await using lab = await DnsLab.enabled();
  const hosts = Array.from({ length: 20 }, (_, at) => `n${at}.shop.test`);
  await lab.route('many', ...hosts);
  lab.provider.failure = OUTAGE;
  await lab.power('off', 'b');
  lab.provider.calls = 0;
  await lab.pass(60);
  t.true(lab.provider.calls <= 12, `${lab.provider.calls} calls`);
  lab.provider.failure = undefined;
  await lab.pass(10);
  t.deepEqual(
    hosts.filter((host) => lab.records(host).includes(B)),
    [],
  );
});

test('dns: names that hang or are refused stop no other', async (t) => {
  await using lab = await DnsLab.enabled();
  await lab.route('api', 'a.shop.test', 'b.shop.test');
  const change = lab.provider.change.bind(lab.provider);
  lab.provider.change = (zone, each, signal) => {
    if (each.name === 'a.shop.test') return new Promise(() => undefined);
    return each.name === SHOP
      ? change(zone, each, signal)
      : Promise.reject(new DnsProviderError('login', 'no'));
  };
  for (const id of ['a', 'b']) await lab.power('off', id);
  t.deepEqual(lab.records(), [C]);
});

test('dns: a leader without a quorum does not finish a change that it has stored', async (t) => {
  await using lab = await DnsLab.enabled();
  const { change } = lab.provider;
  lab.provider.change = () => Promise.reject(OUTAGE);
  await lab.power('off', 'b');
  lab.hasQuorum = false;
  lab.provider.change = change;
  await lab.power('off', 'c', 100);
  t.deepEqual(lab.records(), [A, B, C]);
  lab.hasQuorum = true;
  await lab.pass(5);
  t.deepEqual(lab.records(), [A]);
});

for (const isTrial of [false, true])
  test(`dns: a restored ${isTrial ? 'trial' : 'cluster'} makes no call until it is real and resumed`, async (t) => {
    await using lab = await DnsLab.enabled();
    const how = {
      self: SELF,
      nowMs: lab.nowMs,
      source: { stateAtMs: 1, isChosen: false, isTrial },
    };
    await lab.failOver(() => lab.api.write(...forceNewClusterChanges(lab.view, how, seededRandom(1))));
    await lab.setAddresses(SELF, FOREIGN);
    lab.provider.calls = 0;
    if (isTrial) {
      await lab.api.control.cluster.resume();
      await t.throwsAsync(lab.enable(), { message: /this cluster is a trial/ });
      await lab.api.control.cluster.endTrial();
    }
    await lab.pass(600);
    t.deepEqual([lab.provider.calls, lab.problems], [0, ['warning: DNS does not follow this cluster']]);
    await lab.api.control.cluster.resume();
    await lab.pass(5);
    t.deepEqual(lab.records(), [FOREIGN]);
  });

test('dns: dead addresses go although additions are refused, but never the last one', async (t) => {
  await using lab = await DnsLab.enabled();
  await lab.setAddresses('b', `${B},2001:db8::2`);
  await lab.pass(3);
  lab.provider.refuses = ({ add }) => add.length > 0;
  await lab.setAddresses('c', FOREIGN);
  await lab.power('off', 'b');
  t.deepEqual(lab.records(), [A]);
  t.like(await lab.status(), {
    Names: [{ Addresses: [A], Unconfirmed: [FOREIGN], Error: 'the change is refused' }],
  });
  t.true(lab.view.dnsNames.get(SHOP)?.cached.some(({ address }) => address === B));
  await lab.power('off', 'a');
  t.deepEqual(lab.records(), [A]);
  lab.provider.refuses = () => false;
  await lab.pass(300);
  t.deepEqual(lab.records(), [FOREIGN]);
});

test('dns: in a full zone, a new address takes the room of the old one', async (t) => {
  await using lab = await DnsLab.enabled();
  lab.provider.refuses = ({ add }) => lab.records().length + add.length > 3;
  await lab.setAddresses('c', FOREIGN);
  await lab.pass(3);
  t.deepEqual(lab.records(), [FOREIGN, A, B]);
  t.like(await lab.status(), { Names: [{ Pending: false, Error: undefined }] });
});
