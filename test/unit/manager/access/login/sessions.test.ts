import { once } from 'node:events';
import test from 'ava';
import { WebSocket } from 'ws';
import { Gate } from '#deploy/node/access/gate.ts';
import { admitBrowser } from '#deploy/node/access/port.ts';
import { clusterRoutes } from '#manager/features/routes.ts';
import type { CredentialView, NewSessionView, SessionView } from '#proto/api/access.ts';
import type { WatchMessage } from '#proto/api/watch.ts';
import { nullLog } from '#proto/base/log.ts';
import { ADMINISTRATOR, mayTake } from '#proto/http/access.ts';
import { route } from '#proto/http/router.ts';
import { serveApi } from '#proto/http/server.ts';
import { emptyReply, json } from '#proto/http/types.ts';
import { inDefault, LoginLab, PASSWORD } from './lab.ts';

const SESSION = '/shoal/access/session';
const FOREIGN = 'https://127.0.0.1:8443';
type Headers = Readonly<Record<string, string>>;

const OF_A_NODE = [
  route('GET /relayed', 'view', ({ target }) => json(target)),
  route('POST /build', 'build', () => emptyReply()),
  route('POST /exec/{id}/start', 'exec', ({ hijack }) => {
    hijack('text/plain').end();
    return { kind: 'hijacked' };
  }),
];

/** Serves the lab's API on loopback with the rules of the HTTPS port. */
async function openPort() {
  const stack = new AsyncDisposableStack();
  const lab = stack.use(await LoginLab.open());
  const gate = stack.use(new Gate({ manager: lab.api.manager, clock: lab.api.opened.clock, log: nullLog }));
  const api = {
    routes: [...clusterRoutes(lab.api.modules), ...OF_A_NODE],
    permits: mayTake,
    admit: admitBrowser,
  };
  const listen = [{ kind: 'tcp', host: '127.0.0.1', port: 0 }] as const;
  const server = await serveApi({ ...api, listen, caller: gate.callerOf(() => undefined) }, { log: nullLog });
  const [host = ''] = stack.use(server).addresses;
  const origin = `https://${host}`;
  const send = (method: string, path: string, headers: Headers, body?: object): Promise<Response> =>
    fetch(`http://${host}${path}`, {
      method,
      headers: { ...headers, 'content-type': 'application/json' },
      body: body === undefined ? null : JSON.stringify(body),
    });
  const logIn = async (proof: object) => {
    const reply = await send('POST', SESSION, { origin }, proof);
    const [setCookie = ''] = reply.headers.getSetCookie();
    const body = (await reply.json()) as NewSessionView;
    const [cookie = ''] = setCookie.split(';');
    return { status: reply.status, body, setCookie, headers: { cookie, 'shoal-session-key': body.Key } };
  };
  const nameOf = async (headers: Headers): Promise<string | undefined> =>
    ((await (await send('GET', SESSION, headers)).json()) as SessionView).Identity?.Name;
  const administrator = async () =>
    logIn({
      Link: (await lab.must('POST', '/links', undefined, { ...ADMINISTRATOR, name: 'unix:root' })).Code,
    });
  return {
    lab,
    host,
    origin,
    send,
    logIn,
    nameOf,
    administrator,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

test('session: an invitation sets the password; the session is listed, needs both halves, and ends by a logout', async (t) => {
  await using port = await openPort();
  const { lab, origin, send, logIn, nameOf } = port;
  const { Code } = await lab.must('POST', '/users', { Name: 'ann', ...inDefault('viewer') });
  t.is((await logIn({ Invitation: Code, Password: PASSWORD })).status, 200);
  const { headers, setCookie, body } = await logIn({ User: 'ann', Password: PASSWORD });
  t.regex(setCookie, /^__Host-shoal=\w+; Max-Age=604800; Path=\/; Secure; HttpOnly; SameSite=Strict$/);
  t.false(JSON.stringify(body).includes('shoal_session'));
  t.is(await nameOf(headers), 'ann');
  const { cookie, ...key } = headers;
  const bearer = { ...key, authorization: `Bearer ${cookie.split('=')[1]}` };
  for (const half of [{ cookie }, key, { cookie, 'shoal-session-key': 'other' }, bearer])
    t.is(await nameOf(half), undefined);
  const listed = await lab.must<CredentialView[]>('GET', '/credentials');
  t.like(listed.at(-1), { ID: body.Credential, Kind: 'session', Origin: 'password' });
  const logout = await send('DELETE', SESSION, { ...headers, origin });
  t.regex(logout.headers.get('set-cookie') ?? '', /^__Host-shoal=; Max-Age=0;/);
  t.deepEqual(await (await send('GET', SESSION, headers)).json(), { SingleSignOn: false });
});

test('session: a new password ends it, and its wrong passwords count with those of other logins', async (t) => {
  await using port = await openPort();
  const { lab, logIn, nameOf } = port;
  const ann = await lab.user('ann', 'viewer', PASSWORD);
  const { headers } = await logIn({ User: 'ann', Password: PASSWORD });
  await lab.must('POST', '/password', { Password: PASSWORD, NewPassword: `${PASSWORD}!` }, ann);
  t.is(await nameOf(headers), undefined);
  for (let tries = 0; tries < 5; tries++) t.is((await logIn({ User: 'ann', Password: 'wrong' })).status, 401);
  const again = { Password: `${PASSWORD}!`, NewPassword: PASSWORD };
  t.is((await lab.call('POST', '/password', again, { ...ann, address: '127.0.0.1' })).status, 429);
});

test('session: changes and logins need the Origin of the port; builds and raw connections are refused', async (t) => {
  await using port = await openPort();
  const { lab, origin, send } = port;
  const { headers } = await port.administrator();
  const statusOf = async (...args: Parameters<typeof send>): Promise<number> => (await send(...args)).status;
  const user = { Name: 'bob' };
  for (const other of [{}, { origin: FOREIGN }, { origin: 'null' }])
    t.is(await statusOf('POST', '/shoal/access/users', { ...headers, ...other }, user), 403);
  t.is(await statusOf('POST', '/shoal/access/users', { ...headers, origin }, user), 201);
  t.is(await statusOf('GET', '/nodes', headers), 200);
  t.is(await statusOf('GET', '/nodes', { ...headers, origin: FOREIGN }), 403);
  const { Code: Token } = await lab.must('POST', '/tokens', { Name: 'ci', Administrator: true });
  t.is(await statusOf('POST', SESSION, { origin: FOREIGN }, { Token }), 403);
  t.is(await statusOf('POST', SESSION, {}, { Token }), 400);
  for (const path of ['/build', '/exec/1/start']) {
    t.is(await statusOf('POST', path, { ...headers, origin }), 403);
    t.true((await statusOf('POST', path, { authorization: `Bearer ${Token}` })) < 300);
  }
});

test('session: a WebSocket needs the Origin of the port, and ends with the session', async (t) => {
  await using port = await openPort();
  const { headers, body } = await port.administrator();
  const connect = (more: Headers): WebSocket =>
    new WebSocket(`ws://${port.host}/shoal/watch?session-key=${body.Key}`, {
      headers: { cookie: headers.cookie, ...more },
    });
  for (const other of [{}, { origin: FOREIGN }])
    await t.throwsAsync(once(connect(other), 'open'), { message: /403/ });
  const socket = connect({ origin: port.origin });
  const messages: WatchMessage[] = [];
  await new Promise<void>((resolve) => {
    socket.on('message', (data: Buffer) => {
      if (messages.push(JSON.parse(data.toString()) as WatchMessage) === 2) resolve();
    });
  });
  t.like(messages, [{ Snapshot: true, Nodes: [{ Name: 'local-manager' }] }, { Status: { Services: [] } }]);
  await Promise.all([once(socket, 'close'), port.lab.must('DELETE', `/credentials/${body.Credential}`)]);
});

test('session: its key is not in the target that a handler may pass on to a worker', async (t) => {
  await using port = await openPort();
  const { headers, body } = await port.administrator();
  const reply = await port.send('GET', `/relayed?stdin=1&session-key=${body.Key}`, headers);
  t.is(await reply.json(), '/relayed?stdin=1');
});

test('link: logs one browser in as its creator, within 10 minutes', async (t) => {
  await using port = await openPort();
  const { lab, logIn } = port;
  const ann = await lab.user('ann', 'viewer');
  const link = async (): Promise<object> => ({
    Link: (await lab.must('POST', '/links', undefined, ann)).Code,
  });
  const [first, late] = [await link(), await link()];
  t.like((await logIn(first)).body, { Name: 'ann', Administrator: false, ...inDefault('viewer') });
  t.is((await logIn(first)).status, 401);
  await lab.api.opened.clock.advance(600_000);
  t.is((await logIn(late)).status, 401);
  t.like((await port.administrator()).body, { Name: 'unix:root', Administrator: true });
});

test('link: its session outlives neither the login nor the token behind it, and cannot renew itself', async (t) => {
  await using port = await openPort();
  const { lab, logIn, nameOf } = port;
  const { Code: Token, ExpiresAt } = await lab.must('POST', '/tokens', {
    Name: 'ci',
    LifetimeSeconds: 60,
    ...inDefault('viewer'),
  });
  const [ann, job] = [await lab.user('ann', 'viewer'), await lab.callerBy({ Token })];
  for (const [caller, revoked] of [
    [ann, ann.credential],
    [job, 'ci'],
  ] as const) {
    const link = async (): Promise<object> => ({
      Link: (await lab.must('POST', '/links', undefined, caller)).Code,
    });
    const [{ headers, body }, unused] = [await logIn(await link()), await link()];
    t.is(body.ExpiresAt === ExpiresAt, caller === job);
    t.is(await nameOf(headers), caller.name);
    t.false((await port.send('POST', '/shoal/access/links', { ...headers, origin: port.origin })).ok);
    await lab.must('DELETE', `/credentials/${revoked}`);
    t.deepEqual([await nameOf(headers), (await logIn(unused)).status], [undefined, 401]);
  }
  const task = { ...ADMINISTRATOR, name: 'service:portainer', credential: 'task' };
  t.regex(
    JSON.stringify((await lab.call('POST', '/links', undefined, task)).body),
    /cannot log a browser in/,
  );
});
