import { once } from 'node:events';
import http from 'node:http';
import test from 'ava';
import type { ServiceId } from '#proto/types/ids.ts';
import { PlanLab, type Question } from '#test/support/ingress/plan-lab.ts';
import { servedRoute } from '#test/support/ingress/served-route.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

/** The passwords are `secret` and `other`. */
const ANN =
  'ann:$6$salt$egUxKNxDs8kPfh8iPMNcosMhb2eWah6d3R44JDm5Rj/j/XWR5E33QPd0YmHXoDHOIDR6kL5D3JcQcz0O8FHE00';
const BOB = 'bob:$2y$04$abcdefghijklmnopqrstuu0HtfOlPbTiymk5tcV.3TsFPDd3SYZqu';
const PAGE = `<p>${'Zurück um 8: 100% "bald" $HOME\n'.repeat(10_000)}</p>`;
const LOGIN_PAGE = 'sign in '.repeat(1_500);
const GROUPS = 'g'.repeat(4_000);
const PROXY = '127.0.1.1';
const lab = new PlanLab();
const questions: http.IncomingMessage[] = [];

function authServer(): http.Server {
  return http.createServer((request, response) => {
    questions.push(request);
    const { cookie } = request.headers;
    const user = {
      'remote-user': 'ann',
      'remote-groups': GROUPS,
      'x-other': '1',
      'set-cookie': ['a=1', 'b=2'],
    };
    if (cookie === 'ann') response.writeHead(200, user).end('ok');
    else if (cookie === 'guest') response.writeHead(204).end();
    else if (cookie === 'crash') request.socket.destroy();
    else if (cookie === 'expired') response.writeHead(401).end(LOGIN_PAGE);
    else if (cookie === 'long') response.writeHead(403).end(PAGE);
    else
      response
        .writeHead(302, { location: 'https://auth.test/', 'set-cookie': ['c=3', 'd=4'], 'content-length': 5 })
        .end('found');
  });
}

test.before(async () => {
  const tasks = [await lab.echoTask('web')];
  const forward = { 'forward-auth': 'auth/verify?a=b', 'forward-auth-headers': 'Remote-User,Remote-Groups' };
  const askedOf = (name: string) => ({ authRoute: { serviceId: name as ServiceId, name: '' } });
  const routes = [
    servedRoute('web', tasks),
    servedRoute('office', tasks, { allow: '127.0.0.2,192.0.2.0/24,::1' }),
    servedRoute('basic', tasks, { 'basic-auth': 'users' }, { users: `${ANN}\n${BOB}\n` }),
    servedRoute('basic2', tasks, { 'basic-auth': 'users' }, { users: BOB }),
    servedRoute('no-users', tasks, { 'basic-auth': 'users' }),
    servedRoute('auth', [await lab.listen('auth', authServer())], { allow: '192.0.2.1' }),
    servedRoute('app', tasks, { ...forward, path: '/app', 'strip-path': 'true' }, askedOf('auth')),
    servedRoute('no-auth', tasks, forward),
    servedRoute('stopped', [], { hold: '0s' }),
    servedRoute('auth-stopped', tasks, forward, askedOf('stopped')),
    servedRoute('rate', tasks, { 'rate-limit': '3/h' }),
    servedRoute('once', tasks, { 'rate-limit': '1/h' }),
    servedRoute('small', tasks, { 'body-limit': '100000' }),
    servedRoute('down', tasks, { maintenance: 'true' }),
    servedRoute('page', [], { maintenance: 'true', 'maintenance-page': 'page' }, { maintenancePage: PAGE }),
  ];
  await lab.start(routes, { trustedProxies: ['127.0.1.0/24', '10.0.0.0/8'] });
});

test.after.always(() => lab[Symbol.asyncDispose]());

const proxied = (chain: string): Question => ({ from: PROXY, headers: { 'x-forwarded-for': chain } });
const withCookie = (cookie: string): Question => ({ headers: { cookie } });
const login = (credentials: string): Question => ({
  headers: { authorization: `Basic ${btoa(credentials)}` },
});

test('trusted proxies: the client is the last address that is no trusted proxy', async (t) => {
  const clients = {
    '192.0.2.1': '192.0.2.1',
    '192.0.2.9, 2001:db8::1, 10.0.0.1, 10.0.0.2': '2001:db8::1',
    '192.0.2.1:5123': '192.0.2.1',
    '192.0.2.9, unknown': '0.0.0.0',
    '192.0.2.9, 10.0.0.1, 10.0.0.2, 10.0.0.3, 10.0.0.4': '0.0.0.0',
  };
  for (const [chain, client] of Object.entries(clients))
    t.like((await lab.echo('https://web.test/', proxied(chain))).headers, {
      'x-real-ip': client,
      'x-forwarded-for': `${chain}, ${PROXY}`,
    });
});

test('trusted proxies: all usual spellings of the client are read', async (t) => {
  for (const [name, value, client] of [
    ['x-forwarded-for', '192.0.2.9, [2001:db8::7]:5123', '2001:db8::7'],
    ['x-forwarded-for', '"[2001:db8::7]", 10.0.0.1', '2001:db8::7'],
    ['x-forwarded-for', '[bad]:1', '0.0.0.0'],
    ['forwarded', 'for=192.0.2.9, proto=https;For="[2001:db8::7]:5123";by=10.0.0.9', '2001:db8::7'],
    ['forwarded', 'for="192.0.2.1:80", for=10.0.0.1', '192.0.2.1'],
    ['forwarded', 'for=192.0.2.9, for=_hidden', '0.0.0.0'],
    ['forwarded', 'for=192.0.2.9, by=10.0.0.9', '0.0.0.0'],
    ['x-real-ip', '192.0.2.1', '192.0.2.1'],
    ['accept', '*/*', PROXY],
  ] as const) {
    const { headers } = await lab.echo('https://web.test/', { from: PROXY, headers: { [name]: value } });
    t.is(headers['x-real-ip'], client, value);
  }
});

test('trusted proxies: all usual spellings of the scheme are read', async (t) => {
  for (const [name, value, status] of [
    ['x-forwarded-proto', 'wss', 200],
    ['x-forwarded-proto', 'HTTPS, http', 200],
    ['x-forwarded-proto', 'ws', 308],
    ['forwarded', 'for=192.0.2.1;proto=https', 200],
    ['x-forwarded-scheme', 'https', 200],
    ['x-forwarded-ssl', 'on', 200],
    ['x-forwarded-ssl', 'off', 308],
  ] as const)
    t.is(await lab.status('http://web.test/', { from: PROXY, headers: { [name]: value } }), status, value);
});

test('trusted proxies: only their scheme and host are believed', async (t) => {
  const headers = {
    'x-forwarded-proto': 'https',
    'x-forwarded-host': 'outer.test',
    forwarded: 'for=192.0.2.1',
  };
  const expected = { ...headers, 'x-forwarded-port': '443', 'x-forwarded-for': `192.0.2.1, ${PROXY}` };
  t.like((await lab.echo('http://web.test/', { from: PROXY, headers })).headers, expected);
  t.is(await lab.status('http://web.test/', { headers }), 308);
  const direct = {
    'x-forwarded-host': 'web.test',
    'x-forwarded-port': `${lab.httpsPort}`,
    forwarded: undefined,
  };
  t.like((await lab.echo('https://web.test/', { headers })).headers, direct);
});

test("allow list: it applies to the client's real address", async (t) => {
  const status = (question: Question): Promise<number> => lab.status('https://office.test/', question);
  for (const question of [{ from: '127.0.0.2' }, { from: '::1' }, proxied('192.0.2.7')])
    t.is(await status(question), 200);
  const claimed = { ...proxied('192.0.2.7'), from: '127.0.0.3' };
  for (const question of [{}, claimed, proxied('192.0.2.7, 198.51.100.1')]) t.is(await status(question), 403);
});

test('basic authentication: only the users of the route are admitted, also after a success', async (t) => {
  const { status, headers } = await lab.ask('https://basic.test/');
  t.deepEqual([status, headers['www-authenticate']], [401, 'Basic realm="Restricted"']);
  for (const each of ['ann:secret', 'ann:secret', 'bob:other'])
    t.is(await lab.status('https://basic.test/', login(each)), 200);
  for (const each of ['ann:other', 'ann:other', 'ann:', ':'])
    t.is(await lab.status('https://basic.test/', login(each)), 401);
  for (const host of ['basic2', 'no-users'])
    t.is(await lab.status(`https://${host}.test/`, login('ann:secret')), 401);
  t.is(await lab.status('http://basic.test/'), 308);
});

test('forward authentication: the service learns the original request, and its headers reach the task', async (t) => {
  const headers = { cookie: 'ann', 'x-original-url': 'https://web.test/', 'x-forwarded-uri': '/open' };
  const question = { method: 'POST', headers, body: Buffer.alloc(100_000), from: PROXY };
  const echo = await lab.echo('https://app.test/app/a?b', question);
  t.like(echo, { url: '/a?b', bodyBytes: 100_000 });
  t.like(echo.headers, { 'remote-user': 'ann', 'remote-groups': GROUPS, 'x-other': undefined });
  const asked = questions.find((each) => each.headers['x-forwarded-method'] === 'POST');
  t.deepEqual([asked?.method, asked?.url], ['GET', '/verify?a=b']);
  t.like(asked?.headers, {
    'x-forwarded-proto': 'https',
    'x-forwarded-host': 'app.test',
    'x-forwarded-uri': '/app/a?b',
    'x-forwarded-for': PROXY,
    'x-original-url': undefined,
    'content-length': undefined,
  });
  t.deepEqual((await lab.ask('https://app.test/app', withCookie('ann'))).headers['set-cookie'], [
    'a=1',
    'b=2',
  ]);
});

test('forward authentication: the copied headers are never taken from the client', async (t) => {
  const headers = { cookie: 'guest', 'remote-user': 'root', remote_user: 'root' };
  t.like((await lab.echo('https://app.test/app', { headers })).headers, {
    'remote-user': undefined,
    remote_user: undefined,
  });
});

test('forward authentication: any other answer goes to the client', async (t) => {
  const { status, headers, body } = await lab.ask('https://app.test/app');
  t.deepEqual(
    [status, headers.location, headers['set-cookie'], `${body}`],
    [302, 'https://auth.test/', ['c=3', 'd=4'], 'found'],
  );
  const expired = await lab.ask('https://app.test/app', withCookie('expired'));
  t.deepEqual([expired.status, `${expired.body}`], [401, LOGIN_PAGE]);
  t.is(await lab.status('https://app.test/app', withCookie('long')), 403);
});

test('forward authentication: without an answer no request is admitted, and a stopped service is woken', async (t) => {
  t.true((await lab.status('https://app.test/app', withCookie('crash'))) >= 502);
  for (const host of ['no-auth', 'auth-stopped'])
    t.is(await lab.status(`https://${host}.test/`, withCookie('ann')), 503);
  await waitFor('the held line', () => lab.logLines.includes('held stopped/'));
});

test('rate limit: each real client has its own', async (t) => {
  const statuses = [];
  for (const last of [1, 1, 1, 1, 2])
    statuses.push(await lab.status('https://rate.test/', proxied(`192.0.2.${last}`)));
  t.deepEqual(statuses, [200, 200, 200, 429, 200]);
  t.is((await lab.ask('https://rate.test/', proxied('192.0.2.1'))).headers['retry-after'], '1200');
});

test('body limit: a body of that size is admitted, and a larger Content-Length is refused', async (t) => {
  const body = Buffer.alloc(100_000);
  t.is((await lab.echo('https://small.test/', { method: 'POST', body })).bodyBytes, body.length);
  t.is(await lab.status('https://small.test/'), 200);
  t.is(
    await lab.status('https://small.test/', { method: 'POST', headers: { 'content-length': 100_001 } }),
    413,
  );
});

test('body limit: a Content-Length beyond 32 bits is refused', async (t) => {
  for (const bytes of [2n ** 31n, 2n ** 32n + 1n, 2n ** 62n])
    t.is(
      await lab.status('https://small.test/', { method: 'POST', headers: { 'content-length': `${bytes}` } }),
      413,
    );
});

test('body limit: a chunked body is refused, also if it asks for an upgrade', async (t) => {
  const chunked = {
    method: 'POST',
    headers: { 'transfer-encoding': 'chunked' },
    body: Buffer.alloc(100_001),
  };
  const reply = await lab.ask('https://small.test/', chunked);
  t.deepEqual([reply.status, `${reply.body}`], [411, '411 Length Required\n']);
  const headers = { ...chunked.headers, connection: 'upgrade', upgrade: 'websocket' };
  // HAProxy 3.0 refuses such a request itself.
  t.regex(`${await lab.status('https://small.test/', { ...chunked, headers })}`, /^(411|400)$/);
});

async function http2Status(headers: http.OutgoingHttpHeaders, bodyBytes: number): Promise<unknown> {
  const stream = (await lab.http2('small.test')).request(
    { ':method': 'POST', ...headers },
    { endStream: false },
  );
  stream.on('error', () => undefined).end(Buffer.alloc(bodyBytes));
  const [response] = (await once(stream, 'response', { signal: timeLimit() })) as [http.IncomingHttpHeaders];
  return response[':status'];
}

test('body limit: in HTTP/2, only an empty body needs no length', async (t) => {
  t.is(await http2Status({}, 0), 200);
  t.is(await http2Status({ 'content-length': 100_000 }, 100_000), 200);
  t.is(await http2Status({ 'content-length': 100_001 }, 100_001), 413);
  for (const method of ['POST', 'GET']) t.is(await http2Status({ ':method': method }, 100_001), 411);
});

test("body limit: in HTTP/2, headers that fill HAProxy's buffer hide no body", async (t) => {
  for (let bytes = 14_000; bytes <= 16_200; bytes += 200) {
    const filler = 'a'.repeat(bytes / 2);
    t.is(await http2Status({ ':path': `/${filler}`, 'x-filler': filler }, 100_001), 411, `${bytes} bytes`);
  }
});

test('maintenance: requests get status 503 and the page, and are not held', async (t) => {
  const plain = await lab.ask('https://down.test/');
  t.deepEqual([plain.status, `${plain.body}`], [503, 'This site is down for maintenance.\n']);
  const { status, headers, body } = await lab.ask('https://page.test/a');
  t.deepEqual([status, headers['content-type'], `${body}` === PAGE], [503, 'text/html; charset=utf-8', true]);
  t.is(await lab.status('https://page.test/', { method: 'HEAD' }), 503);
  t.false(lab.logLines.includes('held page/'));
});

test('rate limit: the addresses of one IPv6 /64 share it, and IPv4 addresses do not', async (t) => {
  for (const [client, status] of [
    ['2001:db8:0:1::1', 200],
    ['2001:db8:0:1:ffff::2', 429],
    ['2001:db8:0:2::1', 200],
    ['192.0.2.1', 200],
    ['192.0.2.2', 200],
    ['::ffff:192.0.2.3', 200],
    ['::ffff:192.0.2.4', 200],
  ] as const)
    t.is(await lab.status('https://once.test/', proxied(client)), status, client);
});
