import { createPublicKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import test from 'ava';
import { serialNumber } from '#manager/ca/root.ts';
import { loadX509, signerOf } from '#manager/ca/x509.ts';
import { checkOwnCertificate } from '#manager/control/certificates/own.ts';
import { newKey } from '#manager/control/certificates/pem.ts';
import { rotationWarnings } from '#manager/control/certificates/status.ts';
import { servedPemOf } from '#manager/orchestrator/certificates/served.ts';
import { codeOf } from '#proto/base/errors.ts';
import { systemRandom } from '#proto/base/random.ts';
import fc from '#test/support/fast-check.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { CertificateLab, removed, routed, secret } from '../../ingress/certificates/lab.ts';

const DAY_MS = 24 * 3_600_000;
const HOST = 'shop.test';

interface Made {
  readonly name: string;
  readonly pem: string;
  readonly key: string;
}

interface MakeOpts {
  readonly by?: Made;
  readonly hosts?: readonly string[];
  readonly key?: string;
  /** Start and end, in days from now. */
  readonly days?: readonly [number, number];
}

async function make(
  name: string,
  { by, hosts, key = newKey(), days = [-1, 90] }: MakeOpts = {},
): Promise<Made> {
  const x509 = await loadX509();
  const names = hosts?.map((value) => ({ type: 'dns' as const, value }));
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(systemRandom),
    subject: `CN=${name}`,
    issuer: `CN=${by?.name ?? name}`,
    notBefore: new Date(Date.now() + days[0] * DAY_MS),
    notAfter: new Date(Date.now() + days[1] * DAY_MS),
    publicKey: new x509.PublicKey(createPublicKey(key).export({ type: 'spki', format: 'pem' }).toString()),
    ...signerOf(by?.key ?? key),
    extensions: names ? [new x509.SubjectAlternativeNameExtension(names)] : [],
  });
  return { name, key, pem: `${certificate.toString('pem')}\n` };
}

function pemOf(key: KeyObject, type: 'pkcs1' | 'pkcs8' | 'sec1', passphrase?: string): string {
  return key
    .export({ type, format: 'pem', ...(passphrase && { cipher: 'aes-128-cbc', passphrase }) })
    .toString();
}

function check(data: string | Uint8Array, host = HOST): string {
  const { fields } = checkOwnCertificate(
    { certificate: { name: 'tls', data: Buffer.from(data) } },
    [host],
    Date.now(),
  );
  return fields.chain + fields.key;
}

const root = await make('root');
const middle = await make('middle', { by: root });
const ec = generateKeyPairSync('ec', { namedCurve: 'P-384' }).privateKey;
const leaf = await make('leaf', { by: middle, hosts: ['Shop.Test', '*.shop.test'], key: pemOf(ec, 'pkcs8') });
const usual = leaf.pem + middle.pem + leaf.key;

test('own certificate: any order, line ends and encoding give the same chain and key', async (t) => {
  const unrelated = await make('unrelated', { by: root });
  const parameters = '-----BEGIN EC PARAMETERS-----\nBgUrgQQAIg==\n-----END EC PARAMETERS-----\n';
  const forms = [
    usual,
    leaf.key + root.pem + middle.pem + unrelated.pem + middle.pem + leaf.pem,
    leaf.pem + middle.pem + parameters + pemOf(ec, 'sec1'),
    `\uFEFF${usual.replaceAll('\n', '\r\n')}`,
    usual.replaceAll('\n', ''),
    usual.replaceAll('\n', ' \n    '),
    Buffer.from(`Bag Attributes: caf\u00e9\n${usual}`, 'latin1'),
    Buffer.from(`\uFEFF${usual}`, 'utf16le'),
  ];
  for (const [index, form] of forms.entries()) t.is(check(form), usual, `form ${index}`);
  for (const host of ['a.shop.test', '*.shop.test']) t.is(check(usual, host), usual);
});

test('own certificate: RSA in PKCS #1, and a self-signed one, are accepted', async (t) => {
  const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey;
  const { pem, key } = await make('self', { hosts: [HOST], key: pemOf(rsa, 'pkcs8') });
  t.is(check(pem + pemOf(rsa, 'pkcs1')), pem + key);
});

test('own certificate: what cannot serve the host is refused with the reason', async (t) => {
  const both = async (opts: MakeOpts): Promise<string> => {
    const { pem, key } = await make(HOST, { by: middle, hosts: [HOST], ...opts });
    return pem + key;
  };
  const short = pemOf(generateKeyPairSync('rsa', { modulusLength: 1024 }).privateKey, 'pkcs8');
  const unnamed = await make(HOST);
  const refused: [string, RegExp][] = [
    [leaf.key, /has no certificate/],
    [leaf.pem, /has no private key/],
    [leaf.pem + newKey(), /key does not match/],
    [usual + newKey(), /2 private keys/],
    [leaf.pem + pemOf(ec, 'pkcs8', 'words'), /key is encrypted/],
    [leaf.pem + pemOf(ec, 'sec1', 'words'), /key is encrypted/],
    [leaf.pem + leaf.key.slice(0, 100), /key is damaged/],
    [leaf.key + leaf.pem.slice(0, 200), /number 1 is damaged/],
    [await both({ hosts: ['*.shop.test', 'b.test'] }), /is for \*.shop.test, b.test, not for shop.test/],
    [unnamed.pem + unnamed.key, /no subject alternative names/],
    [await both({ days: [-9, -1] }), /expired at/],
    [await both({ days: [1, 9] }), /not valid before/],
    [await both({ key: short }), /at least 2048 bits/],
  ];
  for (const [text, reason] of refused) {
    const { message } = t.throws(() => check(text), { code: 'INVALID_ARGUMENT', message: reason });
    t.regex(message, /^secret tls cannot be used: /);
  }
  t.throws(() => check(usual, 'a.b.shop.test'), { message: /not for a.b.shop.test/ });
});

test('own certificate: damaged text is read or refused, and the error never quotes the key', async (t) => {
  const keyLine = leaf.key.split('\n')[1] ?? '';
  const isHandled = (at: number, length: number, inserted: string): boolean => {
    try {
      return check(usual.slice(0, at) + inserted + usual.slice(at + length)) !== '';
    } catch (error) {
      return codeOf(error) === 'INVALID_ARGUMENT' && !String(error).includes(keyLine);
    }
  };
  await t.notThrowsAsync(
    fc.assert(fc.property(fc.nat(usual.length), fc.nat(80), fc.string(), isHandled), { numRuns: 100 }),
  );
});

test('secrets: a new version is served; with an unusable one the old certificate goes on', async (t) => {
  const shop = routed('shop', { host: HOST, certificate: 'chain', key: 'key' });
  await using lab = await CertificateLab.open({}, shop, routed('api', { host: HOST, path: '/api' }));
  const replace = (id: string, next: string, text: string): Promise<void> =>
    lab.write({ kind: 'delete', table: 'secret', id }, secret('chain', text, next));
  await lab.lead();
  await lab.says(HOST, /secret chain does not exist/);
  await waitFor('a provisional certificate', () => lab.status(HOST)?.isProvisional);
  await lab.write(secret('chain', leaf.pem + middle.pem, 'first'), secret('key', leaf.key));
  const first = await lab.valid(HOST);
  await replace('first', 'second', middle.pem);
  await lab.says(HOST, /^secret chain with the key in secret key cannot be used: the key does not match/);
  t.is(servedPemOf(lab.row(HOST)), usual);
  await replace('second', 'third', (await make('next', { by: middle, hosts: [HOST], key: leaf.key })).pem);
  const { notAfterMs } = await lab.valid(HOST, first);
  t.is(lab.status(HOST)?.message, undefined);
  lab.skipTo(notAfterMs - 20 * DAY_MS);
  t.like(await lab.says(HOST, /expires at .*shoal secret rotate/), { state: 'valid' });
  lab.skipTo(notAfterMs + DAY_MS);
  t.is(lab.status(HOST)?.state, 'expired');
});

test('secrets: a certificate without its intermediate is warned of', async (t) => {
  const shop = routed('shop', { host: HOST, certificate: 'tls' });
  await using lab = await CertificateLab.open({}, shop, secret('tls', usual, 'first'));
  await lab.lead();
  const first = await lab.valid(HOST);
  t.deepEqual([lab.status(HOST)?.note, rotationWarnings(lab.store.view(), 'first')], [undefined, []]);
  await lab.write(
    { kind: 'delete', table: 'secret', id: 'first' },
    secret('tls', leaf.pem + leaf.key, 'bare'),
  );
  t.regex(
    String(rotationWarnings(lab.store.view(), 'bare')),
    /^secret tls lacks the certificate of the issuer "middle"/,
  );
  await lab.valid(HOST, first);
  t.regex(lab.status(HOST)?.note ?? '', /intermediate/);
});

test('wildcards: one serves the hosts that it covers, unless a label chooses their source', async (t) => {
  const [covered, chosen, deeper] = ['a.shop.test', 'b.shop.test', 'a.b.shop.test'];
  await using lab = await CertificateLab.open(
    {},
    routed('a', { host: `${covered},${deeper}` }),
    routed('b', { host: chosen, issuer: 'cluster' }),
  );
  await lab.lead();
  await lab.valid(covered);
  await lab.write(secret('tls', usual), routed('all', { host: '*.shop.test', certificate: 'tls' }));
  await waitFor(
    'the own certificate is gone',
    () => lab.row(covered) === undefined && lab.status(covered)?.state === 'valid',
  );
  t.like(lab.status(covered), { wildcard: '*.shop.test', source: 'secret', issuerName: 'middle' });
  for (const host of [chosen, deeper]) t.is((await lab.valid(host)).source, 'cluster');
  await lab.write(removed('all'));
  await waitFor('an own certificate again', () => lab.row(covered)?.issued);
  t.like(lab.status(covered), { wildcard: undefined, source: 'cluster' });
});
