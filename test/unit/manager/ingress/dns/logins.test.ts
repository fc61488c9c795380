import test from 'ava';
import { type DnsLogin, openDnsProvider } from '#manager/ingress/dns/providers/open.ts';
import { DnsProviderError } from '#manager/ingress/dns/providers/provider.ts';
import { parseKey } from '#manager/ingress/dns/providers/rfc2136/key.ts';
import { plainValue, writtenValue } from '#manager/ingress/dns/providers/values.ts';
import { systemClock } from '#proto/base/clock.ts';
import fc from '../../../../support/fast-check.ts';

const SECRET = '//8Ac2hvYWw//2tleQ+A';

function filesOf(name: string, secret: string): string[] {
  return [
    `key "${name}" {\n\talgorithm hmac-sha256;\n\tsecret "${secret}";\n};\n`,
    `// the team's key\r\nkey ${name}. { /* secret "old"; */ secret ${secret}; algorithm HMAC-SHA256; }; # key`,
    `# hmac-sha256:${name}:${secret}\nkey:\n  - id: ${name}\n    algorithm: hmac-sha256\n    secret: ${secret}\n`,
    `hmac-sha256:${name}:${secret}\n`,
  ];
}

test('TSIG key: all formats give the same key, whatever its name and secret', async (t) => {
  const names = fc.constantFrom('shoal', 'key', 'secret', 'id', 'a_b-c.example.com');
  const check = (name: string, bytes: Uint8Array): void => {
    const secret = Buffer.from(bytes);
    for (const file of filesOf(name, secret.toString('base64')))
      t.deepEqual(parseKey(file), { name, algorithm: 'hmac-sha256', secret }, file);
  };
  check('shoal', Buffer.from(SECRET, 'base64'));
  await fc.assert(fc.property(names, fc.uint8Array({ minLength: 1, maxLength: 64 }), check));
});

test('TSIG key: an unusable file is refused with its fault', (t) => {
  const faults = [
    [SECRET, /expected the output of/],
    [`hmac-md5:shoal:${SECRET}`, /algorithm is none of/],
    [`hmac-sha256:${SECRET}:shoal`, /name is not/],
    ['hmac-sha256:shoal:not-base64', /not base64/],
    [filesOf('shoal', SECRET).join('\n'), /several/],
  ] as const;
  for (const [file, message] of faults) t.throws(() => parseKey(file), { message });
});

test('TSIG key: the error for a damaged file never quotes the secret', async (t) => {
  const files = fc.constantFrom(...filesOf('shoal', SECRET));
  await fc.assert(
    fc.property(files, fc.nat(100), fc.nat(20), fc.string(), (file, from, count, text) => {
      try {
        t.true(parseKey(file.slice(0, from) + text + file.slice(from + count)).secret.length > 0);
      } catch (error) {
        t.true(error instanceof DnsProviderError && !error.message.includes(SECRET.slice(4, 10)));
      }
    }),
    { numRuns: 1_000 },
  );
});

test('DNS login: the server must have the form that the provider needs', (t) => {
  const modules = { clock: systemClock, sendHttp: () => t.fail('no request is due') };
  const open = (provider: DnsLogin['provider'], server: string | undefined) => () =>
    openDnsProvider(
      { provider, server, secret: Buffer.from(provider === 'rfc2136' ? `hmac-sha256:k:${SECRET}` : 'token') },
      modules,
    );
  for (const server of ['ns.test', 'ns.test.:5353', '::1', '[::1]:53']) t.notThrows(open('rfc2136', server));
  for (const server of [undefined, ':53', 'ns.test:0', 'ns.test:65536', 'https://ns.test'])
    t.throws(open('rfc2136', server), { message: /HOST:PORT/ });
  for (const server of ['api.test', 'api.test:443', 'https://a:b@api.test', 'https://api.test?a'])
    t.throws(open('hetzner', server), { message: /https:\/\/HOST/ });
});

test('TXT values: quoting keeps every text', async (t) => {
  await fc.assert(
    fc.property(
      fc.string({ maxLength: 600, size: 'max' }),
      (text) => void t.is(plainValue('TXT', writtenValue('TXT', text)), text),
    ),
  );
});
