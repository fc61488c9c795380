import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { usualUser } from '#deploy/cli/access/ssh/login.ts';
import {
  checkContext,
  rememberLogin,
  removeContext,
  updateLogin,
  useContext,
  writeCertificate,
  writeContext,
} from '#deploy/cli/connection/docker-context.ts';
import { parseFingerprint, parseLoginAddress } from '#deploy/cli/connection/first-contact.ts';
import { isRenewalDue, sshAddressFor } from '#deploy/cli/connection/kept-login.ts';
import { renewalTargets } from '#deploy/cli/connection/ssh-renewal.ts';
import { currentLogin, keepsLogin, storedLogins } from '#deploy/cli/current-login.ts';
import { contextFolders, endpointOf } from '#deploy/cli/endpoint.ts';
import { parseSshTarget, sshAddressOf } from '#deploy/cli/ssh/target.ts';
import { DAY_MS } from '#proto/base/duration.ts';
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

test('addresses get the default port; anything that is accepted reads the same again', async (t) => {
  t.deepEqual(['A.example', 'https://a.example:3443/', '[::1]'].map(parseLoginAddress), [
    'a.example:2443',
    'a.example:3443',
    '[::1]:2443',
  ]);
  for (const text of ['', '::1', 'a:0', 'a:65536', 'ann@a', 'http://a', 'a/b'])
    t.throws(() => parseLoginAddress(text), { message: /invalid address/ });
  await fc.assert(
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

test('the login outlasts a start of Docker Desktop, but not the choice of another engine', (t) => {
  const keeps = (docker: string, hasOwnDaemon = false): boolean =>
    keepsLogin({ docker, hasOwnDaemon, remembered: { login: 'work', beside: 'work' } });
  t.true(keeps('desktop-linux') && keeps('default'));
  t.false(keeps('staging-swarm'));
  t.false(keeps('default', true));
});

test('a login that left docker alone yields to DOCKER_CONTEXT and to another login; a logout chooses no other', (t) => {
  const env = emptyConfig(t);
  for (const name of ['work', 'staging']) writeContext(name, STORED, env);
  t.is(currentLogin(env), undefined);
  rememberLogin('work', env);
  t.is(currentLogin(env), 'work');
  t.is(currentLogin({ ...env, DOCKER_CONTEXT: 'default' }), undefined);
  useContext('staging', env);
  t.is(currentLogin(env), 'staging');
  removeContext('staging', env);
  t.is(currentLogin(env), undefined);
  t.deepEqual(storedLogins(env), ['work']);
});

test('a late renewal neither damages a newer login nor undoes a logout', (t) => {
  const env = emptyConfig(t);
  const login = { ...STORED.login, Certificate: 'RENEWED' };
  writeContext('work', STORED, env);
  writeCertificate('work', { login, key: 'EARLIER' }, env);
  t.is(endpointOf('work', {}, env).tls?.cert, 'CERT');
  writeCertificate('work', { login, key: 'KEY' }, env);
  t.is(endpointOf('work', {}, env).tls?.cert, 'RENEWED');
  removeContext('work', env);
  updateLogin('work', { ShoalCredential: 'id' }, env);
  t.deepEqual(storedLogins(env), []);
});

test('only a login by SSH is renewed early, and at most once a day', (t) => {
  const [nowMs, ShoalSsh] = [100 * DAY_MS, ['ssh://a']];
  t.true(isRenewalDue({ ShoalSsh }, 119 * DAY_MS, nowMs));
  t.false(isRenewalDue({ ShoalSsh }, 121 * DAY_MS, nowMs));
  t.false(isRenewalDue({ ShoalSsh, ShoalRenewalMs: nowMs - 1 }, 119 * DAY_MS, nowMs));
  t.false(isRenewalDue({}, 119 * DAY_MS, nowMs));
});

test("a renewal begins with the manager that answers, and with the user's own account", (t) => {
  t.deepEqual(renewalTargets(['ssh://ann@a', 'ann@a', 'no host', 'root@b:2222'], 'b').map(sshAddressOf), [
    'ssh://ann@b:2222',
    'ssh://root@b:2222',
    'ssh://ann@a',
  ]);
  t.deepEqual(renewalTargets(['ssh://ann@a'], 'c').map(sshAddressOf), ['ssh://ann@a', 'ssh://ann@c']);
});

test('a login by SSH does not guess among administrators', (t) => {
  const users = ['ann', 'bob', 'admin'].map((Name) => ({ Name, Administrator: true }));
  t.deepEqual(
    [usualUser(users), usualUser(users, 'bob'), usualUser(users.slice(0, 1))],
    ['admin', 'bob', 'ann'],
  );
  t.throws(() => usualUser(users.slice(0, 2)), { message: /one of ann, bob with --user/ });
});

test('an IPv6 host without brackets is shown with them', (t) => {
  t.throws(() => parseSshTarget('root@fd77::4'), { message: /needs brackets: 'root@\[fd77::4\]'$/ });
});

test('a refused login: the advice names the manager that responds', (t) => {
  const known = ['ssh://dev@first:2222', 'ops@10.0.0.2'];
  t.is(sshAddressFor(known, '10.0.0.1:2443', '10.0.0.1:2443'), 'ssh://dev@first:2222');
  t.is(sshAddressFor(known, '10.0.0.2:2443', '10.0.0.1:2443'), 'ssh://ops@10.0.0.2');
  t.is(sshAddressFor(known, '10.0.0.3:2443', '10.0.0.1:2443'), 'ssh://dev@10.0.0.3');
  t.is(sshAddressFor([], '10.0.0.1:2443', '10.0.0.1:2443'), 'ssh://root@10.0.0.1');
});
