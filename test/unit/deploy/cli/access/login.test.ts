import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { checkContext, removeContext, useContext, writeContext } from '#deploy/cli/access/docker-context.ts';
import { parseFingerprint, parseLoginAddress } from '#deploy/cli/access/first-contact.ts';
import { contextFolders, currentLogin, endpointOf } from '#deploy/cli/endpoint.ts';
import fc from '#test/support/fast-check.ts';

const STORED = {
  address: 'a.example:2443',
  key: 'KEY',
  login: {
    ...{ Name: 'ann', Credential: 'id', Administrator: true, Grants: [] },
    ...{ Certificate: 'CERT', Authority: 'ROOT', HasPublicCertificate: false },
  },
};

function emptyConfig(t: ExecutionContext): { readonly DOCKER_CONFIG: string } {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-test-login-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  return { DOCKER_CONFIG: folder };
}

test('addresses get the default port; anything that is accepted reads the same again', (t) => {
  t.deepEqual(['A.example', 'https://a.example:3443/', '[::1]'].map(parseLoginAddress), [
    'a.example:2443',
    'a.example:3443',
    '[::1]:2443',
  ]);
  for (const text of ['', '::1', 'a:0', 'a:65536', 'ann@a', 'http://a', 'a/b'])
    t.throws(() => parseLoginAddress(text), { message: /invalid address/ });
  fc.assert(
    fc.property(fc.string({ unit: fc.constantFrom(...Array.from('a1.:[]/-')) }), (text) => {
      const address = attempt(() => parseLoginAddress(text));
      return address === undefined || parseLoginAddress(address) === address;
    }),
  );
});

function attempt(parse: () => string): string | undefined {
  try {
    return parse();
  } catch {
    return undefined;
  }
}

test('fingerprints are read as Shoal and OpenSSL print them, and only whole', (t) => {
  t.is(parseFingerprint(Array(32).fill('AB').join(':')), 'ab'.repeat(32));
  t.throws(() => parseFingerprint('ab'.repeat(31)), { message: /invalid fingerprint/ });
});

test("a context is private, and leaves the rest of docker's configuration as it is", (t) => {
  const env = emptyConfig(t);
  const config = join(env.DOCKER_CONFIG, 'config.json');
  writeFileSync(config, '{"auths":{"registry":{}}}');
  writeContext('work', STORED, env);
  useContext('work', env);
  t.is(currentLogin(env), 'work');
  t.deepEqual(endpointOf('work', {}, env), {
    host: 'tcp://a.example:2443',
    tls: { ca: 'ROOT', cert: 'CERT', key: 'KEY', rejectUnauthorized: true },
  });
  t.is(statSync(join(contextFolders('work', env).tls, 'docker/key.pem')).mode & 0o777, 0o600);
  removeContext('work', env);
  t.deepEqual(JSON.parse(readFileSync(config, 'utf8')), { auths: { registry: {} } });
});

test('contexts of other engines are neither followed nor replaced', (t) => {
  const env = emptyConfig(t);
  writeContext('desktop', STORED, env);
  writeFileSync(join(contextFolders('desktop', env).meta, 'meta.json'), '{"Name":"desktop","Metadata":{}}');
  useContext('desktop', env);
  t.is(currentLogin(env), undefined);
  t.throws(() => checkContext('desktop', env), { message: /exists and is no login/ });
  t.throws(() => checkContext('default', env), { message: /invalid context name/ });
});
