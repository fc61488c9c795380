import test from 'ava';
import { giftsOf, progressOf } from '#deploy/cli/dns/enable.ts';
import { Cloudflare } from '#manager/ingress/dns/providers/cloudflare.ts';
import { DnsProviderError } from '#manager/ingress/dns/providers/provider.ts';
import type { DnsPlanView } from '#proto/api/dns.ts';
import { httpSender } from '#proto/http/outgoing/send.ts';
import { CloudflareStandIn } from '#test/support/dns/cloudflare.ts';
import { node } from '../../api/lab.ts';
import { A, B, C, DnsLab, FOREIGN, LOGIN, SHOP } from './lab.ts';

test('dns enable: the trial shows the plan and leaves nothing, and the records then match the plan', async (t) => {
  await using lab = await DnsLab.open();
  lab.provider.set(SHOP, 'A', [A, FOREIGN], 3_600);
  const { version } = lab.view;
  t.like(await lab.call('POST', '/shoal/dns/try', LOGIN), {
    Names: [{ Add: [B, C], Remove: [FOREIGN], TTLSeconds: 3_600 }],
  });
  t.deepEqual(
    [lab.view.version, lab.records(), lab.provider.values(`_shoal-trial.${SHOP}`, 'TXT')],
    [version, [FOREIGN, A], []],
  );
  t.regex((await lab.enable()).Warnings.join(), /shop.test is taken away from 198.51.100.9/);
  t.deepEqual(lab.records(), [A, B, C]);
  t.like(await lab.status(), { Names: [{ Name: SHOP, Pending: false }] });
});

test('dns enable: a wrong setting, or a login that only reads, changes nothing', async (t) => {
  await using lab = await DnsLab.open();
  const { version } = lab.view;
  lab.provider.ttlSecondsMin = 60;
  lab.provider.change = () => Promise.reject(new DnsProviderError('login', 'it may only read'));
  for (const [more, message] of [
    [{}, /may only read.*No setting was changed/],
    [{ Provider: 'other' }, /expected cloudflare or/],
    [{ Secret: undefined }, /--secret-file/],
    [{ TTL: '5s' }, /at least 60s/],
    [{ Zone: 'a b/c' }, /expected a name/],
    [{ Zone: 'else.test' }, /no zone for else.test/],
    [{ Except: [SHOP] }, /--zone/],
    [{ Except: ['*.shop.test'] }, /no route has exactly this host/],
  ] as const)
    await t.throwsAsync(lab.enable({ ...LOGIN, ...more }), { message });
  await t.throwsAsync(lab.setLabels({ 'shoal.dns.secret': 'nope' }), {
    message: /nope, which does not exist/,
  });
  t.is(lab.view.version, version);
});

test('dns enable: refuses private addresses for a public name', async (t) => {
  await using lab = await DnsLab.open();
  lab.provider.set(SHOP, 'A', [A]);
  await lab.api.write(node('a'), node('b'), node('c'));
  await t.throwsAsync(lab.enable(), { message: /advertise private ones.*shoal.ingress.addresses/ });
});

test('dns enable: a login for certificates stays one when its token is replaced, and its secret cannot be removed', async (t) => {
  await using lab = await DnsLab.open();
  await lab.enable({ ...LOGIN, Records: false });
  await lab.enable({ Secret: 'second' });
  t.deepEqual(lab.records(), []);
  t.deepEqual(
    [...lab.view.secrets.all()].map(({ spec }) => Buffer.from(spec.data).toString()),
    ['second'],
  );
  await t.throwsAsync(lab.call('DELETE', `/secrets/${lab.view.secrets.first()?.id}`), {
    message: /shoal dns disable/,
  });
});

test('dns disable: leaves the records, and nothing in the store', async (t) => {
  await using lab = await DnsLab.enabled();
  await lab.call('DELETE', '/shoal/dns');
  await lab.power('off', 'b');
  const { secrets, dnsNames, addressLists } = lab.view;
  t.deepEqual([lab.records(), secrets.size + dnsNames.size + addressLists.size], [[A, B, C], 0]);
});

test('dns enable: tells a refusal from an edit after the plan, and shows no address that was refused', async (t) => {
  await using lab = await DnsLab.open();
  await lab.route('api', 'api.shop.test');
  const plan = (await lab.call('POST', '/shoal/dns/try', LOGIN)) as DnsPlanView;
  lab.provider.set(SHOP, 'A', [FOREIGN]);
  lab.provider.change = () => Promise.reject(new DnsProviderError('refused', 'REFUSED'));
  await lab.call('POST', '/shoal/dns', { ...LOGIN, Names: giftsOf(plan) });
  await lab.pass(3);
  const { Names } = await lab.status();
  t.deepEqual(progressOf(plan, Names), { failing: ['api.shop.test: REFUSED'], pending: [], edited: [SHOP] });
  t.like(Names[0], { Addresses: [], Unconfirmed: [A, B, C] });
});

test("dns enable: the plan names a zone's limit, warns near it, and refuses a full zone", async (t) => {
  await using lab = await DnsLab.open();
  await using api = await new CloudflareStandIn([SHOP]).listen();
  lab.realProvider = new Cloudflare({ token: api.token, url: api.server }, { sendHttp: httpSender() });
  api.set(SHOP, 'A', [A]);
  const planWith = (recordsMax: number | null): Promise<DnsPlanView> => {
    api.recordsMax = recordsMax;
    return lab.call('POST', '/shoal/dns/try', LOGIN) as Promise<DnsPlanView>;
  };
  t.is((await planWith(null)).Limits, undefined);
  const roomy = await planWith(200);
  t.deepEqual(roomy.Limits, [{ Zone: SHOP, Records: 3, RecordsMax: 200 }]);
  t.notRegex(roomy.Warnings.join(), /full zone/);
  t.regex((await planWith(2)).Warnings.join(), /shop.test would have 3 of at most 2 records/);
  await t.throwsAsync(planWith(1), { message: /shop.test has 1 records, and may have 1/ });
});
