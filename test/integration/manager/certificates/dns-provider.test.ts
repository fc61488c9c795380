import test from 'ava';
import type { LabelMap } from '#proto/types/specs.ts';
import { CloudflareStandIn } from '#test/support/dns/cloudflare.ts';
import { NameServer } from '#test/support/dns/name-server.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';
import {
  type CertificateLab,
  routed,
  secret,
  swarm,
} from '../../../unit/manager/ingress/certificates/lab.ts';
import { TestAuthority } from './authority.ts';

/* DNS-01 without a hook. Pebble asks the Knot that the leader updates. */

let dns: NameServer;
let authority: TestAuthority;
const closing = new AsyncDisposableStack();

test.before(async () => {
  const records = { 'customer.test': '_acme-challenge CNAME step.shop.test.\n' };
  dns = closing.use(
    await NameServer.start({
      program: 'knot',
      zones: ['shop.test'],
      lockedZones: ['customer.test'],
      records,
    }),
  );
  await dns.set('*.shop.test', 'CNAME', ['elsewhere.test.']);
  authority = closing.use(await TestAuthority.start({ nameserver: dns.server }));
});
test.after.always(() => closing.disposeAsync());

function login(more: LabelMap = {}): LabelMap {
  return {
    'shoal.dns.provider': 'rfc2136',
    'shoal.dns.server': dns.server,
    'shoal.dns.secret': 'key',
    ...more,
  };
}

async function order(host: string, labels: LabelMap = {}, key = dns.keyFile): Promise<CertificateLab> {
  const lab = await authority.openLab(login(labels), secret('key', key), routed('shop', { host }));
  await lab.lead();
  return lab;
}

test.serial(
  'wildcard: a wrong key is named, and the right one continues the order and leaves no record',
  async (t) => {
    await using lab = await order('*.shop.test', {}, 'hmac-sha256:shoal:b3RoZXI=');
    await lab.says('*.shop.test', /cannot set the challenge's TXT record: .* another secret/);
    await lab.write(
      secret('right', dns.keyFile),
      swarm(authority.labels(login({ 'shoal.dns.secret': 'right' }))),
    );
    await lab.valid('*.shop.test');
    await eventually(t, () => dns.values('_acme-challenge.shop.test', 'TXT'), []);
    t.is(authority.payloads('/order-plz').length, 1);
  },
);

test.serial(
  'wildcard: the record is set at the end of CNAME records, beside the texts of others',
  async (t) => {
    await dns.set('_acme-challenge.pr.shop.test', 'CNAME', ['shared.shop.test.']);
    await dns.set('shared.shop.test', 'TXT', ['"other"'], 900);
    await using lab = await order('*.pr.shop.test');
    await lab.valid('*.pr.shop.test');
    await eventually(t, () => dns.records('shared.shop.test', 'TXT'), [
      { ttlSeconds: 900, value: '"other"' },
    ]);
  },
);

// Pebble cannot validate this one: it needs a resolver to follow a CNAME record into another zone.
test.serial('wildcard: a zone that the key may not change delegates its challenge', async (t) => {
  await dns.set('step.shop.test', 'CNAME', ['_customer.shop.test.']);
  await using _lab = await order('*.customer.test');
  let texts: string[] | undefined;
  authority.intercept = async ({ path }, forward) => {
    if (path.startsWith('/chalZ')) texts ??= await dns.values('_customer.shop.test', 'TXT');
    return await forward();
  };
  t.regex((await waitFor('the challenge is ready', () => texts)).join(), /^"[\w-]{43}"$/);
  await eventually(t, () => dns.values('_customer.shop.test', 'TXT'), []);
});

test.serial(
  'wildcard: a foreign name, a loop and names that a wildcard serves are named, and change nothing',
  async (t) => {
    await dns.set('_acme-challenge.loop.shop.test', 'CNAME', ['_acme-challenge.loop.shop.test.']);
    await dns.set('_acme-challenge.hide.shop.test', 'CNAME', ['www.shop.test.']);
    const serial = await dns.serial('shop.test');
    await using lab = await order('*.foreign.test,*.loop.shop.test,*.hide.shop.test,*.deep.shop.test');
    await lab.says('*.foreign.test', /no zone for _acme-challenge.foreign.test/);
    await lab.says('*.loop.shop.test', /more than 4 CNAME records/);
    await lab.says('*.hide.shop.test', /www.shop.test would stop/);
    await lab.says('*.deep.shop.test', /would stop \*.shop.test from serving deep.shop.test/);
    t.is(await dns.serial('shop.test'), serial);
  },
);

test.serial('wildcard: a hook is used instead of the provider', async (t) => {
  const serial = await dns.serial('shop.test');
  await using lab = await order('*.shop.test', { 'shoal.acme.dns-hook': 'hook' });
  await lab.says('*.shop.test', /service hook, .* does not exist/);
  await lab.write(routed('hook', {}));
  await waitFor('the hook has a job', () =>
    [...lab.store.view().services.all()].some(({ spec }) => spec.name.startsWith('hook-')),
  );
  t.is(await dns.serial('shop.test'), serial);
});

test.serial("wildcard: the next attempt waits for the end of the provider's rate limit", async (t) => {
  await using api = await new CloudflareStandIn(['shop.test']).listen();
  api.allowance = 0;
  await using lab = await order(
    '*.shop.test',
    { 'shoal.dns.provider': 'cloudflare', 'shoal.dns.server': api.server },
    api.token,
  );
  const { retryAtMs = 0 } = await lab.says('*.shop.test', /rate limit of Cloudflare/);
  t.is(lab.row('*.shop.test')?.failure?.atMs, retryAtMs - 42_000);
  api.allowance = 100;
  lab.skipTo(retryAtMs);
  await eventually(t, () => api.stored.map(({ name }) => name), ['_acme-challenge.shop.test']);
});
