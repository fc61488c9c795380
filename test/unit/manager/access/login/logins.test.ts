import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import test from 'ava';
import { BROWSER } from '#manager/access/login/clients.ts';
import { removeExpiredCredentials } from '#manager/access/login/expiry.ts';
import type { CodeView, CredentialView, LoginView } from '#proto/api/access.ts';
import { DAY_MS } from '#proto/base/duration.ts';
import { nullLog } from '#proto/base/log.ts';
import { ADMINISTRATOR, unauthenticated } from '#proto/http/access.ts';
import { callerOf } from '#test/support/routes.ts';
import { ApiLab, web } from '../../api/lab.ts';
import { inDefault, LoginLab, PASSWORD } from './lab.ts';

const REFUSED = { status: 401, body: { message: unauthenticated().message } };

test('enable: invites an administrator until one has logged in, and keeps the authority', async (t) => {
  await using lab = await LoginLab.open();
  const root = lab.api.view.accessPorts.get('port')?.root;
  const enable = (body: object) => lab.must<{ Invitation?: CodeView }>('POST', '/port/enable', body);
  const { Invitation } = await enable({ Hosts: ['Cluster.Example.com'], Port: 3443 });
  t.like(Invitation, { Name: 'admin', Address: 'cluster.example.com:3443' });
  t.true((await lab.callerBy({ Invitation: Invitation?.Code })).rights.isAdministrator);
  await lab.must('POST', '/port/disable');
  t.deepEqual(await enable({}), {});
  t.like(lab.api.view.accessPorts.get('port'), { isEnabled: true, port: 3443, root });
  t.not(root, lab.api.view.cluster?.rootCa.certificate);
});

test('enable: refuses what cannot work, and changes nothing', async (t) => {
  await using lab = await ApiLab.open();
  await lab.create(
    web({
      EndpointSpec: {
        Ports: [
          { TargetPort: 80, PublishedPort: 80 },
          { TargetPort: 81, PublishedPort: 8443 },
        ],
      },
    }),
  );
  for (const [body, message] of [
    [{ Port: 8443 }, /used by service web/],
    [{ Port: 443 }, /used by the routes/],
    [{ Port: 65_536 }, /invalid port/],
    [{ Hosts: ['https://a.example'] }, /invalid host/],
    [{ Source: 'acme', Hosts: ['192.0.2.1'] }, /needs a DNS name/],
    [{ Source: 'acme', Hosts: ['a.example'] }, /ACME needs port 80, which service web publishes/],
    [{ Source: 'secret', Secret: 'tls', Hosts: ['a.example'] }, /secret tls not found/],
    [{ User: 'unix:root' }, /invalid user name/],
  ] as const)
    t.regex(JSON.stringify((await lab.call('POST', '/shoal/access/port/enable', body)).body), message);
  t.is(lab.view.accessPorts.size + lab.view.users.size, 0);
});

test('no service can publish the port while it is on', async (t) => {
  await using lab = await LoginLab.open();
  const spec = web({ EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 2443 }] } });
  await t.throwsAsync(lab.api.create(spec), { message: /'2443' is already in use by the managers/ });
  await lab.api.call('POST', '/shoal/projects', { Name: 'shop', Ports: ['2443'], Exceptions: ['managers'] });
  lab.api.caller = callerOf('ann', { shop: 'deployer' });
  await t.throwsAsync(lab.api.create(spec), { message: /'2443' is already in use by the managers/ });
  await lab.must('POST', '/port/disable');
  await t.notThrowsAsync(lab.api.create(spec));
});

test('invitation: works once, survives bad input, and yields a certificate that names only its credential', async (t) => {
  await using lab = await LoginLab.open();
  const { Code: Invitation } = await lab.must('POST', '/users', { Name: 'ann', ...inDefault('viewer') });
  const otherKey = generateKeyPairSync('ed25519').publicKey.export({ type: 'spki', format: 'pem' });
  t.like(await lab.logIn({ Invitation, Password: 'short' }), { status: 400 });
  t.like(await lab.logIn({ Invitation, PublicKey: otherKey }), { status: 400 });
  t.like(await lab.logIn({ Invitation, Project: 'other' }), { status: 403 });
  const answers = await Promise.all([lab.logIn({ Invitation }), lab.logIn({ Invitation })]);
  t.deepEqual(answers[1], REFUSED);
  const login = answers[0].body as LoginView;
  const certificate = new X509Certificate(login.Certificate);
  t.is(certificate.subject, `CN=${login.Credential}`);
  t.true(certificate.verify(new X509Certificate(login.Authority).publicKey));
  t.deepEqual([certificate.ca, certificate.keyUsage], [false, ['1.3.6.1.5.5.7.3.2']]);
});

test('expired, revoked, foreign and malformed proofs are refused alike', async (t) => {
  await using lab = await LoginLab.open();
  const token = async (Name: string, LifetimeSeconds?: number): Promise<string> =>
    (await lab.must('POST', '/tokens', { Name, LifetimeSeconds, ...inDefault('viewer') })).Code;
  const [expired, revoked, valid] = [await token('a', 1), await token('b'), await token('c')];
  const { Code: invitation } = await lab.must('POST', '/users', { Name: 'ann' });
  await lab.must('DELETE', '/credentials/b');
  await lab.api.opened.clock.advance(1_000);
  const foreign = valid.replace(/_[0-9a-f]{64}_/, `_${'0'.repeat(64)}_`);
  for (const Token of [expired, revoked, foreign, invitation, 'shoal_token_'])
    t.deepEqual(await lab.logIn({ Token }), REFUSED);
  for (const proof of [
    { Invitation: valid },
    { User: 'ann', Password: '' },
    { User: 'nobody', Password: PASSWORD },
  ])
    t.deepEqual(await lab.logIn(proof), REFUSED);
  t.like(await lab.logIn({ Token: valid }), { status: 200 });
});

test('password: logs in, is changed only with the current one, and a change ends the other logins', async (t) => {
  await using lab = await LoginLab.open();
  const first = await lab.user('ann', 'viewer', PASSWORD);
  const second = await lab.callerBy({ User: 'ann', Password: PASSWORD });
  const NewPassword = `${PASSWORD} staple`;
  t.like(await lab.call('POST', '/password', { Password: 'wrong', NewPassword }, second), { status: 403 });
  await lab.must('POST', '/password', { Password: PASSWORD, NewPassword }, second);
  t.deepEqual([lab.current(first.credential), lab.current(second.credential)], [undefined, second]);
  t.like(await lab.logIn({ User: 'ann', Password: NewPassword }), { status: 200 });
  t.regex(lab.api.view.users.get('ann')?.secret ?? '', /^\$argon2id\$v=19\$m=19456,t=2,p=1\$/);
  await lab.must('POST', '/users/ann/invite', { Reset: true });
  t.deepEqual(await lab.logIn({ User: 'ann', Password: NewPassword }), REFUSED);
  t.is(lab.current(second.credential), undefined);
});

test('password: parallel guesses stop at the limit', async (t) => {
  await using lab = await LoginLab.open();
  const answers = await Promise.all(
    Array.from({ length: 8 }, () => lab.logIn({ User: 'admin', Password: 'guess' })),
  );
  t.deepEqual(answers.map(({ status }) => status).sort(), [401, 401, 401, 401, 401, 429, 429, 429]);
});

test("a user's token has at most the user's roles, now and later, and creates no token", async (t) => {
  await using lab = await LoginLab.open();
  const ann = await lab.user('ann', 'deployer');
  for (const rights of [
    inDefault('operator'),
    { Administrator: true },
    { Grants: [{ Project: '*', Role: 'viewer' }] },
  ])
    t.like(await lab.call('POST', '/tokens', { Name: 'ci', ...rights }, ann), { status: 403 });
  const { Code } = await lab.must('POST', '/tokens', { Name: 'ci', ...inDefault('deployer') }, ann);
  const job = await lab.callerBy({ Token: Code });
  t.is(job.name, 'token:ann/ci');
  t.like(await lab.call('POST', '/tokens', { Name: 'more', ...inDefault('viewer') }, job), { status: 403 });
  for (const [ofUser, ofToken] of [
    ['viewer', 'viewer'],
    ['operator', 'deployer'],
  ] as const) {
    await lab.must('POST', '/users/ann/roles', inDefault(ofUser));
    t.deepEqual(lab.current(job.credential)?.rights.grants, [{ project: 'default', role: ofToken }]);
  }
  await lab.must('DELETE', '/credentials/ci', undefined, ann);
  t.is(lab.current(job.credential), undefined);
});

test('users see and revoke only their own credentials, and a new user of a name inherits none', async (t) => {
  await using lab = await LoginLab.open();
  const [ann, bob] = [await lab.user('ann', 'operator'), await lab.user('bob', 'viewer')];
  await lab.must('POST', '/tokens', { Name: 'ci', Administrator: true });
  const listed = await lab.must<CredentialView[]>('GET', '/credentials', undefined, ann);
  t.deepEqual(
    listed.map(({ ID }) => ID),
    [ann.credential],
  );
  for (const ref of [bob.credential, 'ci', 'token:ci'])
    t.like(await lab.call('DELETE', `/credentials/${ref}`, undefined, ann), { status: 404 });
  await lab.must('DELETE', '/users/bob');
  await lab.user('bob', 'viewer');
  t.is(lab.current(bob.credential), undefined);
});

test('passwords, tokens and invitations are in no log entry and no list', async (t) => {
  await using lab = await LoginLab.open();
  const invitation = await lab.must('POST', '/users', { Name: 'bob' });
  const token = await lab.must('POST', '/tokens', { Name: 'ci', Administrator: true });
  await lab.user('ann', 'viewer', PASSWORD);
  const lists = JSON.stringify(
    await Promise.all(['/users', '/credentials', '/port'].map((path) => lab.must('GET', path))),
  );
  const log = Buffer.concat(lab.api.opened.log.entries.map(({ data }) => data)).toString('latin1');
  for (const secret of [PASSWORD, ...[invitation, token].map(({ Code }) => Code.split('_')[3] ?? '')])
    t.false((log + lists).includes(secret));
  t.notRegex(lists, /argon2|PRIVATE/);
});

test('the leader removes expired credentials', async (t) => {
  await using lab = await LoginLab.open();
  const { store, clock } = lab.api.opened;
  await lab.must('POST', '/tokens', { Name: 'ci', Administrator: true });
  await clock.advance(4 * DAY_MS);
  const stop = new AbortController();
  const running = removeExpiredCredentials({ store, clock, log: nullLog }, stop.signal);
  await clock.advance(61_000);
  stop.abort();
  await running;
  t.deepEqual(
    [...lab.api.view.credentials.all()].map(({ name }) => name),
    ['token:ci'],
  );
});

test('a wrong token is refused without a place in the queue of revocations', async (t) => {
  await using lab = await LoginLab.open();
  const { logins } = lab.api.manager.control;
  const { log } = lab.api.opened;
  log.hold();
  const slow = logins.users.create('ann', {}, {}, ADMINISTRATOR);
  await t.throwsAsync(logins.byToken('wrong', BROWSER), { code: 'UNAUTHENTICATED' });
  await log.release();
  await slow;
});
