import { createHash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import test from 'ava';
import { callerOf } from '#manager/access/login/callers.ts';
import type { CodeView, LoginView } from '#proto/api/access.ts';
import type { CodeFlowView, DeviceFlowView } from '#proto/api/single-sign-on.ts';
import { anonymousAt } from '#proto/http/access.ts';
import { CLIENT } from '#test/support/servers/identity-provider.ts';
import type { Answer } from '../../api/lab.ts';
import { DEPLOYER, OidcLab, refusalOf } from './lab.ts';

function setProvider(lab: OidcLab, more: object = {}): Promise<Answer> {
  return lab.administer('POST', 'sso', {
    ...lab.issuer,
    ClientID: CLIENT.id,
    ClientSecret: CLIENT.secret,
    ...more,
  });
}

function changeGroup(lab: OidcLab, Group: string, change: object): Promise<Answer> {
  return lab.administer('POST', 'sso/groups', { Group, ...change });
}

/** Opens a lab in which ann is one of the developers, who are deployers. */
async function openLab(redirectUri?: string): Promise<OidcLab> {
  const lab = await OidcLab.open(redirectUri);
  lab.provider.groups.set('ann', ['developers', 'staff']);
  await setProvider(lab);
  await changeGroup(lab, 'developers', DEPLOYER);
  return lab;
}

/** Returns the body of the last step of a code flow. */
async function redirected(
  lab: OidcLab,
  person: string,
): Promise<Pick<CodeFlowView, 'Checks'> & { Query: string }> {
  const { Url, Checks } = (await lab.logIn('sso/start', {})).body as CodeFlowView;
  return { Query: (await lab.provider.browse(Url, person)).search, Checks };
}

async function logIn(lab: OidcLab, person = 'ann'): Promise<Answer> {
  return lab.logIn('sso/code', await redirected(lab, person));
}

test('code flow: a person gets the roles of their groups, with a confidential or a public client', async (t) => {
  await using lab = await openLab();
  t.like((await logIn(lab)).body, { Name: 'sso:ann', Administrator: false, ...DEPLOYER });
  await setProvider(lab, { ClientID: 'public', ClientSecret: null });
  t.like((await logIn(lab)).body, { Name: 'sso:ann', ...DEPLOYER });
});

test('code flow: a code works once, and only with the state, nonce and verifier of its start', async (t) => {
  await using lab = await openLab();
  for (const name of ['State', 'Nonce', 'Verifier']) {
    const { Query, Checks } = await redirected(lab, 'ann');
    const answer = await lab.logIn('sso/code', { Query, Checks: { ...Checks, [name]: 'x'.repeat(43) } });
    t.regex(refusalOf(answer), /^401 the login at https:.* failed: /, name);
  }
  const body = await redirected(lab, 'ann');
  t.is((await lab.logIn('sso/code', body)).status, 200);
  t.regex(refusalOf(await lab.logIn('sso/code', body)), /^401 .*invalid_grant/);
});

test('code flow of a browser: the provider redirects to the console, where only the starting page gets a session', async (t) => {
  const origin = 'https://cluster.example.com:2443';
  await using lab = await openLab(`${origin}/`);
  lab.api.caller = anonymousAt('127.0.0.1');
  const post = (step: string, body?: object): Promise<Answer> =>
    lab.api.call('POST', `/shoal/access/session/sso/${step}`, body, { origin });
  t.deepEqual((await lab.api.get('/shoal/access/session')).body, { SingleSignOn: true });
  const [{ Url, Checks }, other] = [(await post('start')).body, (await post('start')).body] as [
    CodeFlowView,
    CodeFlowView,
  ];
  const { search: Query } = await lab.provider.browse(Url, 'ann');
  t.is((await post('code', { Query, Checks: other.Checks })).status, 401);
  const answer = await post('code', { Query, Checks });
  t.like(answer.body, { Name: 'sso:ann', ...DEPLOYER });
  t.like(
    [...lab.api.view.credentials.all()].find(({ name }) => name === 'sso:ann'),
    { kind: 'session' },
  );
});

test('device flow: the answer is 202 until the person has confirmed the code', async (t) => {
  await using lab = await openLab();
  const { Url, DeviceCode } = (await lab.logIn('sso/start', { Device: true })).body as DeviceFlowView;
  const poll = (): Promise<Answer> => lab.logIn('sso/device', { DeviceCode });
  t.deepEqual(await poll(), { status: 202, body: { Waiting: 'authorization_pending' } });
  await lab.provider.browse(Url, 'ann');
  t.like((await poll()).body, { Name: 'sso:ann', ...DEPLOYER });
  t.is((await poll()).status, 401);
});

test('a changed mapping applies to existing logins', async (t) => {
  await using lab = await openLab();
  const login = await logIn(lab);
  await changeGroup(lab, 'staff', { Grants: [{ Project: '*', Role: 'viewer' }] });
  await changeGroup(lab, 'developers', { RemoveProjects: ['default'] });
  t.deepEqual(lab.rightsOf(login), { isAdministrator: false, grants: [{ project: '*', role: 'viewer' }] });
  await changeGroup(lab, 'staff', { RemoveProjects: ['*'] });
  t.is(lab.rightsOf(login), undefined);
  t.deepEqual(lab.api.view.ssoProviders.get('sso')?.groups, []);
});

test('a login with other groups ends the earlier ones of that person, also if it is refused', async (t) => {
  await using lab = await openLab();
  lab.provider.groups.set('bob', ['developers']);
  const logins = [await logIn(lab), await logIn(lab), await logIn(lab, 'bob')];
  const valid = (): boolean[] => logins.map((login) => lab.rightsOf(login) !== undefined);
  t.deepEqual(valid(), [true, true, true]);
  lab.provider.groups.set('ann', ['staff']);
  t.regex(refusalOf(await logIn(lab)), /^403 sso:ann has no role .*"shoal sso grant .*Your groups: staff$/);
  t.deepEqual(valid(), [false, false, true]);
  t.regex(refusalOf(await logIn(lab, 'eve')), /^403 .*has sent no claim "groups"/);
});

test('logins outlast a new lifetime, but not a new claim of groups or the removal of the provider', async (t) => {
  await using lab = await openLab();
  const first = await logIn(lab);
  await setProvider(lab, { LifetimeSeconds: 60 });
  t.truthy(lab.rightsOf(first));
  await setProvider(lab, { GroupsClaim: 'roles' });
  await setProvider(lab);
  t.is(lab.rightsOf(first), undefined);
  const second = await logIn(lab);
  t.truthy(lab.rightsOf(second));
  await lab.administer('DELETE', 'sso');
  t.is(lab.rightsOf(second), undefined);
  t.regex(refusalOf(await lab.logIn('sso/start', {})), /^400 the cluster has no single sign-on/);
});

test('the roles of groups do not pass to another issuer', async (t) => {
  await using lab = await openLab();
  await using other = await OidcLab.open();
  t.regex(refusalOf(await setProvider(lab, other.issuer)), /^409 .*"shoal sso rm" first$/);
});

test('invalid settings change nothing, and no reply has the secret', async (t) => {
  await using lab = await openLab();
  const before = await lab.administer('GET', 'sso');
  t.like(before.body, {
    HasClientSecret: true,
    Scopes: ['openid', 'profile', 'email', 'groups'],
    LifetimeSeconds: 43_200,
  });
  const answers = [];
  for (const change of [
    { RedirectUri: 'https://example.com/callback' },
    { RedirectUri: 'http://127.0.0.1:99999/' },
    { LifetimeSeconds: 0 },
    { LifetimeSeconds: 31 * 86_400 },
    { Scopes: ['a b'] },
    { ClientID: '' },
    { ClientSecret: `${CLIENT.secret}\n` },
  ])
    answers.push(await setProvider(lab, change));
  t.deepEqual([...new Set(answers.map(({ status }) => status))], [400]);
  t.deepEqual(await lab.administer('GET', 'sso'), before);
  t.false(JSON.stringify([before, answers, await lab.logIn('sso/start', {})]).includes(CLIENT.secret));
});

test('a wrong client secret and a failing provider are told apart', async (t) => {
  await using lab = await openLab();
  await setProvider(lab, { ClientSecret: 'wrong' });
  t.regex(refusalOf(await logIn(lab)), /^401 .*must check the client id and secret/);
  const body = await redirected(lab, 'ann');
  lab.provider.fault = (_request, reply) => reply.writeHead(502).end();
  t.regex(refusalOf(await lab.logIn('sso/code', body)), /^503 .*status 502/);
});

/** What providers do with a request to their endpoints for devices and tokens, by the reports of their users. */
const BEHAVIOURS: Record<
  string,
  (form: URLSearchParams, request: IncomingMessage) => [number, object] | undefined
> = {
  google: (_form, { url }) =>
    url === '/token'
      ? [428, { error: 'authorization_pending' }]
      : [200, { ...DEVICE, verification_url: 'https://id.test/confirm' }],
  keycloak(form, { url }) {
    if (url !== '/token') challenges.push(form.get('code_challenge'));
    const proof = createHash('sha256')
      .update(form.get('code_verifier') ?? '')
      .digest('base64url');
    const isProven =
      url === '/token'
        ? challenges.includes(proof) && form.get('device_code') === DEVICE.device_code
        : form.has('code_challenge');
    return isProven ? undefined : [400, { error: 'invalid_request' }];
  },
  authelia: (form, { headers }) =>
    headers.authorization && !form.has('client_secret') ? undefined : [401, { error: 'invalid_client' }],
};
const DEVICE = { device_code: 'a.b', user_code: 'ABCD', expires_in: 60 };
const challenges: (string | null)[] = [];

for (const [name, behaviour] of Object.entries(BEHAVIOURS))
  test(`device flow: starts and waits with the behaviour of ${name}`, async (t) => {
    await using lab = await openLab();
    lab.provider.fault = async (request, reply) => {
      if (request.method !== 'POST') return lab.provider.handle(request, reply);
      const usual =
        request.url === '/token'
          ? [400, { error: 'authorization_pending' }]
          : [200, { ...DEVICE, verification_uri: 'https://id.test/confirm' }];
      const [status, body] = behaviour(new URLSearchParams(await text(request)), request) ?? usual;
      reply.writeHead(Number(status), { 'content-type': 'application/json' }).end(JSON.stringify(body));
    };
    const flow = (await lab.logIn('sso/start', { Device: true })).body as DeviceFlowView;
    t.like(flow, { Url: 'https://id.test/confirm', UserCode: 'ABCD' });
    t.is((await lab.logIn('sso/device', { DeviceCode: flow.DeviceCode })).status, 202);
  });

test('code flow: works with a client that may send its secret only as a header', async (t) => {
  await using lab = await openLab();
  lab.provider.fault = (request, reply) => {
    if (request.url !== '/token' || request.headers.authorization) lab.provider.handle(request, reply);
    else reply.writeHead(401, { 'content-type': 'application/json' }).end('{"error":"invalid_client"}');
  };
  t.like((await logIn(lab)).body, { Name: 'sso:ann', ...DEPLOYER });
});

test('roles go to an e-mail address only if it is verified, and groups that did not fit are named as the cause', async (t) => {
  await using lab = await openLab();
  lab.provider.claims.set('bob', { hasgroups: true, email: 'bob@team.test', email_verified: false });
  t.regex(refusalOf(await logIn(lab, 'bob')), /^403 .*more groups than the provider puts into a token/);
  await setProvider(lab, { GroupsClaim: 'email' });
  await changeGroup(lab, 'bob@team.test', DEPLOYER);
  t.regex(refusalOf(await logIn(lab, 'bob')), /^403 .*email_verified/);
  lab.provider.claims.set('bob', { email: 'bob@team.test', email_verified: true });
  t.like((await logIn(lab, 'bob')).body, DEPLOYER);
});

test("a person's tokens follow the groups of the newest login, and end with the logins when the person is removed", async (t) => {
  await using lab = await openLab();
  await changeGroup(lab, 'staff', { Administrator: true });
  const { Credential } = (await logIn(lab)).body as LoginView;
  const row = lab.api.view.credentials.get(Credential);
  lab.api.caller = (row && callerOf(lab.api.view, row, '')) ?? anonymousAt('');
  const created = await lab.api.call('POST', '/shoal/access/tokens', { Name: 'ci', Administrator: true });
  const token = { ...created, body: { Credential: (created.body as CodeView).ID } };
  t.true(lab.rightsOf(token)?.isAdministrator);
  lab.provider.groups.set('ann', ['developers']);
  const later = await logIn(lab);
  t.deepEqual(lab.rightsOf(token), lab.rightsOf(later));
  t.false(lab.rightsOf(token)?.isAdministrator);
  t.is((await lab.administer('DELETE', 'users/sso:ann')).status, 204);
  t.deepEqual([lab.rightsOf(token), lab.rightsOf(later)], [undefined, undefined]);
  t.is((await lab.administer('DELETE', 'users/sso:ann')).status, 404);
});
