import type { ExecutionContext, SerialFn } from 'ava';
import { type DnsLogin, openDnsProvider } from '#manager/ingress/dns/providers/open.ts';
import {
  type DnsFailureKind,
  type DnsProvider,
  DnsProviderError,
  type RecordChange,
  type RecordSet,
} from '#manager/ingress/dns/providers/provider.ts';
import { wildcardServing } from '#manager/ingress/dns/wildcards.ts';
import { type Clock, systemClock } from '#proto/base/clock.ts';
import { httpSender } from '#proto/http/outgoing/send.ts';

/* The behaviour of every DNS provider. */

export const ZONES = ['shop.test', 'eu.shop.test'];
export const { signal } = new AbortController();
export const [ONE, TWO, THREE] = ['192.0.2.1', '192.0.2.2', '192.0.2.3'];

/** The provider's side, with values in the notation of zone files. */
interface Server extends AsyncDisposable {
  set(name: string, type: string, values: readonly string[], ttlSeconds?: number): Promise<void> | void;
  values(name: string, type: string): Promise<string[]> | string[];
  serial(zone: string): Promise<number> | number;
}

export interface Client {
  readonly provider: DnsProvider;
  read(name: string): Promise<RecordSet[]>;
  change(name: string, change: Partial<RecordChange>): Promise<void>;
}

export function clientOf(
  kind: DnsLogin['provider'],
  server: string,
  secret: string,
  clock: Partial<Clock> = {},
): Client {
  const modules = {
    sendHttp: httpSender(),
    clock: { ...systemClock, sleep: () => Promise.resolve(), ...clock },
  };
  const provider = openDnsProvider({ provider: kind, server, secret: Buffer.from(secret) }, modules);
  const zoneOf = async (name: string) =>
    (await provider.findZone(name, signal)) ?? Promise.reject(new Error(`no zone has ${name}`));
  return {
    provider,
    read: async (name) => await provider.read(await zoneOf(name), name, signal),
    change: async (name, change) =>
      await provider.change(
        await zoneOf(name),
        { name, type: 'A', add: [], remove: [], ttlSeconds: 60, ...change },
        signal,
      ),
  };
}

export async function failsWith(
  t: ExecutionContext,
  call: Promise<unknown>,
  kind: DnsFailureKind,
  message: RegExp,
): Promise<DnsProviderError> {
  const error = await t.throwsAsync(call, { instanceOf: DnsProviderError, message });
  t.is(error.kind, kind);
  return error;
}

const CASES: Record<string, (t: ExecutionContext, client: Client, server: Server) => Promise<void>> = {
  async 'finds the innermost zone, and none for foreign or delegated names'(t, { provider }, server) {
    await server.set('alias.shop.test', 'CNAME', ['eu.shop.test.']);
    await server.set('away.shop.test', 'CNAME', ['elsewhere.test.']);
    await server.set('team.shop.test', 'NS', ['localhost.']);
    const zoneOf = async (name: string) => (await provider.findZone(name, signal))?.name;
    for (const label of ['', '*.', 'a.b.', 'alias.', 'away.', 'neu.'])
      t.is(await zoneOf(`${label}shop.test`), 'shop.test', label);
    t.is(await zoneOf('*.pr.eu.shop.test'), 'eu.shop.test');
    for (const name of ['myshop.test', 'team.shop.test', 'a.team.shop.test'])
      t.is(await zoneOf(name), undefined, name);
  },

  async 'reads the sets of a name in one notation'(t, { read }, server) {
    await server.set('shop.test', 'A', [TWO, ONE], 120);
    await server.set('shop.test', 'AAAA', ['2001:DB8:0:0:1:0:0:0']);
    await server.set('shop.test', 'TXT', ['"a \\"b\\"" "\\059c"']);
    await server.set('shop.test', 'MX', ['10 mail.test.']);
    await server.set('www.shop.test', 'CNAME', ['Shop.test.']);
    t.deepEqual(await read('shop.test'), [
      { type: 'A', ttlSeconds: 120, values: [ONE, TWO] },
      { type: 'AAAA', ttlSeconds: 300, values: ['2001:db8:0:0:1::'] },
      { type: 'TXT', ttlSeconds: 300, values: ['a "b";c'] },
    ]);
    t.deepEqual(await read('www.shop.test'), [{ type: 'CNAME', ttlSeconds: 300, values: ['shop.test'] }]);
  },

  async 'tells the records of a wildcard from those of a name below it'(t, { read, change }, server) {
    const sets = [{ type: 'A', ttlSeconds: 60, values: [ONE] }];
    await change('*.shop.test', { add: [ONE] });
    await server.set('*.eu.shop.test', 'CNAME', ['shop.test.']);
    for (const name of ['a.shop.test', 'a.eu.shop.test']) {
      t.deepEqual(await read(name), []);
      await change(name, { add: [ONE] });
      t.deepEqual(await read(name), sets);
    }
    t.deepEqual(await read('*.shop.test'), sets);
  },

  async 'finds the wildcard that serves a name, with records of any type'(t, { provider }, server) {
    for (const name of ['*', 'mx', 'a.b.empty'])
      await server.set(`${name}.shop.test`, 'MX', ['10 mail.test.']);
    await server.set('*.shop.test', 'A', [ONE]);
    const zone = (await provider.findZone('shop.test', signal)) ?? t.fail();
    const find = (label: string) => wildcardServing({ provider, zone, signal }, `${label}.shop.test`);
    for (const label of ['ty', 'a.ty', '*.ty'])
      t.deepEqual(await find(label), {
        name: '*.shop.test',
        types: ['A', 'MX'],
        domain: 'ty.shop.test',
        isCertain: true,
      });
    for (const label of ['*', 'mx', 'a.mx']) t.is(await find(label), undefined, label);
    for (const label of ['empty', 'c.empty'])
      t.is((await find(label))?.isCertain, provider.hasLooseWildcards ? false : undefined, label);
  },

  async 'changes only the given values, and a repetition changes nothing'(t, { read, change }, server) {
    for (const name of ['shop.test', 'a.shop.test']) await server.set(name, 'A', [ONE, TWO]);
    await server.set('shop.test', 'AAAA', ['2001:DB8:0::1', '2001:db8::2']);
    await change('shop.test', { add: [THREE], remove: [ONE] });
    await change('shop.test', { type: 'AAAA', add: ['2001:db8::3'], remove: ['2001:db8::1'] });
    const serial = await server.serial('shop.test');
    await change('shop.test', { add: [THREE], remove: [ONE] });
    await change('none.shop.test', { remove: [ONE] });
    t.like(await read('shop.test'), [{ ttlSeconds: 60 }, { ttlSeconds: 60 }]);
    t.is(await server.serial('shop.test'), serial);
    t.deepEqual(await server.values('shop.test', 'A'), [TWO, THREE]);
    t.deepEqual(await server.values('shop.test', 'AAAA'), ['2001:db8::2', '2001:db8::3']);
    t.deepEqual(await server.values('a.shop.test', 'A'), [ONE, TWO]);
  },

  async 'sets the TTL alone, and with all values replaced'(t, { provider, read, change }, server) {
    const ttlSeconds = provider.ttlSecondsMin;
    await server.set('a.shop.test', 'A', [ONE, TWO]);
    await change('a.shop.test', { ttlSeconds });
    t.deepEqual(await read('a.shop.test'), [{ type: 'A', ttlSeconds, values: [ONE, TWO] }]);
    await change('a.shop.test', { add: [THREE], remove: [ONE, TWO], ttlSeconds: 90 });
    t.deepEqual(await read('a.shop.test'), [{ type: 'A', ttlSeconds: 90, values: [THREE] }]);
  },

  async 'adds and removes texts beside those of others'(t, { read, change }, server) {
    const name = '_acme-challenge.shop.test';
    const texts = ['a "b" \\c', 'x'.repeat(256)];
    await server.set(name, 'TXT', ['"oth" "er"']);
    await change(name, { type: 'TXT', add: texts });
    t.deepEqual(await server.values(name, 'TXT'), [
      '"a \\"b\\" \\\\c"',
      '"oth" "er"',
      `"${'x'.repeat(255)}" "x"`,
    ]);
    await change(name, { type: 'TXT', remove: texts });
    t.deepEqual(await server.values(name, 'TXT'), ['"oth" "er"']);
    await change(name, { type: 'TXT', remove: ['other'], ttlSeconds: 90 });
    t.deepEqual(await read(name), []);
  },

  async 'reads a set of 100 addresses'(t, { read }, server) {
    const values = Array.from({ length: 100 }, (_, index) => `192.0.2.${index}`).sort();
    await server.set('a.shop.test', 'A', values);
    t.deepEqual(await read('a.shop.test'), [{ type: 'A', ttlSeconds: 300, values }]);
  },

  async 'refuses an address beside a CNAME'(t, { change }, server) {
    await server.set('www.shop.test', 'CNAME', ['elsewhere.test.']);
    await failsWith(t, change('www.shop.test', { add: [ONE] }), 'refused', /CNAME/);
  },

  async 'ends with the reason of its signal, and names a server that is down'(t, { provider, read }, server) {
    const stop = new AbortController();
    const call = provider.findZone('shop.test', stop.signal);
    stop.abort(new Error('no longer the leader'));
    await t.throwsAsync(call, { is: stop.signal.reason });
    await server[Symbol.asyncDispose]();
    await failsWith(t, read('shop.test'), 'unreachable', /127\.0\.0\.1.*ECONNREFUSED/);
  },
};

/** Declares the tests. `start` gives each a new server that has ZONES. */
export function testDnsProvider<S extends Server>(
  test: SerialFn | SerialFn['skip'],
  name: string,
  start: () => Promise<S>,
  connect: (server: S) => Client,
): void {
  for (const [title, run] of Object.entries(CASES))
    test(`${name}: ${title}`, async (t) => {
      await using server = await start();
      await run(t, connect(server), server);
    });
}
