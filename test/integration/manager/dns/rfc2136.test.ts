import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import test from 'ava';
import { DnsProviderError } from '#manager/ingress/dns/providers/provider.ts';
import { systemClock } from '#proto/base/clock.ts';
import {
  clientOf,
  failsWith,
  ONE,
  signal,
  testDnsProvider,
  ZONES,
} from '../../../conformance/manager/dns-provider-suite.ts';
import { NameServer, type NameServerOpts } from '../../../support/dns/name-server.ts';
import fc from '../../../support/fast-check.ts';
import { releaseTest } from '../../../support/suite.ts';

for (const [program, declare] of [
  ['knot', test.serial],
  ['bind', releaseTest],
] as const) {
  const start = (opts: Partial<NameServerOpts> = {}) => NameServer.start({ program, zones: ZONES, ...opts });
  const open = ({ server, keyFile }: NameServer, key = keyFile) => clientOf('rfc2136', server, key);
  testDnsProvider(declare, program, start, open);

  declare(`${program}: names a wrong key, a wrong clock and a zone that allows no updates`, async (t) => {
    await using dns = await start({ lockedZones: ['locked.test'] });
    const readWith = (key: string) => open(dns, key).read('shop.test');
    t.deepEqual(await readWith(dns.keyLine), []);
    await failsWith(t, readWith('hmac-sha256:shoal:b3RoZXI='), 'login', /another secret for the key shoal/);
    await failsWith(t, readWith(dns.keyLine.replace('shoal', 'other')), 'login', /knows no key/);
    await failsWith(t, readWith(dns.keyLine.replace('256', '512')), 'login', /knows no key/);
    const late = clientOf('rfc2136', dns.server, dns.keyFile, { wallMs: () => Date.now() - 3_600_000 });
    await failsWith(t, late.read('shop.test'), 'clock', /60 minutes ahead of the leader's/);
    await t.throwsAsync(open(dns).change('locked.test', { add: [ONE] }), { message: /allow/ });
  });

  releaseTest(`${program}: accepts the signatures of all algorithms`, async (t) => {
    for (const bits of [1, 224, 384, 512]) {
      await using dns = await start({ algorithm: `hmac-sha${bits}` });
      await open(dns).change('shop.test', { add: [ONE] });
      t.deepEqual(await dns.values('shop.test', 'A'), [ONE]);
    }
  });
}

/** Relays requests to a name server, and damages its responses. */
async function startRelay({ server }: NameServer) {
  const listener = createServer((client) => {
    const upstream = connect(Number(server.split(':')[1]), '127.0.0.1').on('error', () => client.destroy());
    client.on('error', () => upstream.destroy()).pipe(upstream);
    upstream.once('data', (bytes: Buffer) => {
      const damaged = relay.damage(bytes.subarray(2));
      if (damaged) client.end(Buffer.concat([Buffer.of(damaged.length >> 8, damaged.length), damaged]));
    });
  });
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  const relay = {
    server: `127.0.0.1:${(listener.address() as AddressInfo).port}`,
    damage: (response: Buffer): Buffer | undefined => response,
    [Symbol.dispose]: () => void listener.close(),
  };
  return relay;
}

test.serial(
  'rfc2136: a damaged, unsigned or missing response is an error, never other records',
  async (t) => {
    await using dns = await NameServer.start({ program: 'knot', zones: ZONES });
    await dns.set('shop.test', 'A', [ONE]);
    using relay = await startRelay(dns);
    const read = (clock = {}) =>
      clientOf('rfc2136', relay.server, dns.keyFile, clock).provider.read(
        { name: 'shop.test', id: '' },
        'shop.test',
        signal,
      );
    const expected = [{ type: 'A', ttlSeconds: 300, values: [ONE] }];
    t.deepEqual(await read(), expected);
    const damages = [fc.nat(2), fc.nat(130), fc.nat(255), fc.boolean()] as const;
    await fc.assert(
      fc.property(...damages, async (spared, offset, byte, isCut) => {
        let count = 0;
        relay.damage = (bytes) => {
          if (count++ !== spared || offset >= bytes.length) return bytes;
          return isCut ? bytes.subarray(0, offset) : bytes.fill(byte, offset, offset + 1);
        };
        const result = await read().catch((error: unknown) => error);
        if (!(result instanceof DnsProviderError)) t.deepEqual(result, expected);
      }),
      { numRuns: 200 },
    );
    relay.damage = (bytes) => bytes.fill(0, 10, 12);
    await failsWith(t, read(), 'login', /has not signed its response/);
    relay.damage = () => undefined;
    await failsWith(
      t,
      read({ timer: (_: number, fire: () => void) => systemClock.timer(1, fire) }),
      'unreachable',
      /no response within 10 s/,
    );
  },
);
