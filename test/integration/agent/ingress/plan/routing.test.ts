import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import tls from 'node:tls';
import test from 'ava';
import { PlanLab } from '#test/support/ingress/plan-lab.ts';
import { servedRoute } from '#test/support/ingress/served-route.ts';
import { waitFor } from '#test/support/wait-for.ts';

const TEXT = String.raw`100% %[src] %%ci "a" 'b' \n \x41 \ # $HOME ${'$'}{PATH} {x}  if`;
const TOKEN = 'LoqXcYV8q5ONbJQxbmR7SCTNo3tiAXDfowyjxAjEuX0';
const CHALLENGE = `/.well-known/acme-challenge/${TOKEN}`;
const lab = new PlanLab();

test.before(async () => {
  const route = async (name: string, keys = {}) => servedRoute(name, [await lab.echoTask(name)], keys);
  const headers = {
    'request-headers': `X-Text: ${TEXT} | X-Gone:`,
    'response-headers': `X-Text: ${TEXT} | Server:`,
  };
  const routes = [
    await route('shop', { host: 'shop.test,store.test' }),
    await route('admin', { host: 'shop.test', path: '/admin' }),
    await route('api', { host: 'shop.test,api.wild.test', path: '/api/v1', 'strip-path': 'true' }),
    await route('wild', { host: '*.wild.test' }),
    await route('exact', { host: 'exact.wild.test' }),
    await route('both', { https: 'optional', hsts: 'max-age=60; preload', ...headers }),
    await route('plain', { https: 'off' }),
    await route('closed', { path: '/app', allow: '192.0.2.1', maintenance: 'true', 'basic-auth': 'users' }),
    servedRoute('www', [], { 'redirect-to': 'shop.test' }),
    servedRoute('old', [], { path: '/old/shop', 'redirect-to': 'http://new.test:81/new' }),
  ];
  await lab.start(routes, { acmeThumbprint: 'thumb' });
});

test.after.always(() => lab[Symbol.asyncDispose]());

async function outcome(url: string, host?: string): Promise<string> {
  const { status, headers, body } = await lab.ask(url, host === undefined ? {} : { headers: { host } });
  if (status !== 200) return `${status} ${headers.location ?? ''}`.trim();
  const echo = JSON.parse(body.toString()) as { task: string; url: string };
  return `${echo.task} ${echo.url}`;
}

const outcomes = test.macro(async (t, expected: Readonly<Record<string, string>>) => {
  const found = await Promise.all(Object.keys(expected).map(async (url) => [url, await outcome(url)]));
  const ported = Object.entries(expected).map(([url, each]) => [
    url,
    each.replace('PORT', `${lab.httpsPort}`),
  ]);
  t.deepEqual(Object.fromEntries(found), Object.fromEntries(ported));
});

test('hosts: an exact host precedes a wildcard, which stands for one label', outcomes, {
  'https://shop.test/': 'shop /',
  'https://store.test/a?b': 'shop /a?b',
  'https://a.wild.test/': 'wild /',
  'https://exact.wild.test/': 'exact /',
  'https://api.wild.test/api/v1': 'api /',
  'https://api.wild.test/other': 'wild /other',
  'https://wild.test/': '404',
  'https://a.b.wild.test/': '404',
  'https://shop.test.other.test/': '404',
  'http://unknown.test/': '404',
});

test('hosts: case, port and a final dot are ignored, and anything else is refused', async (t) => {
  for (const host of ['SHOP.test', 'shop.test:443', 'shop.test.'])
    t.is(await outcome('https://shop.test/admin', host), 'admin /admin');
  for (const host of ['shop.test/api/v1', 'shop.test:@store.test', 'shop.test:1.store.test', '*.wild.test'])
    t.is(await outcome('https://shop.test/admin', host), '400');
});

test('paths: the longest prefix of whole segments wins, and may be stripped', outcomes, {
  'https://shop.test/admin': 'admin /admin',
  'https://shop.test/admin/?a=/b': 'admin /admin/?a=/b',
  'https://shop.test/administrator': 'shop /administrator',
  'https://shop.test/api': 'shop /api',
  'https://shop.test/api/v1?a=1': 'api /?a=1',
  'https://shop.test/api/v1/a/b/?c': 'api /a/b/?c',
  'https://shop.test/api//%761//a%20b': 'api /a%20b',
});

test('paths: every spelling meets the same route, and an ambiguous one is refused', outcomes, {
  'https://shop.test/a/../admin': 'admin /admin',
  'https://shop.test/../a/%2e%2E/./admin/x/..': 'admin /admin/',
  'https://shop.test//admin': 'admin /admin',
  'https://shop.test/%61dmin': 'admin /%61dmin',
  'https://shop.test/admin/../b?c=/../%': 'shop /b?c=/../%',
  'https://shop.test/admin/a%2Fb//c;d=1/100%': 'admin /admin/a%2Fb//c;d=1/100%',
  'https://a.wild.test/.hidden/%C3%A4': 'wild /.hidden/%C3%A4',
  'https://shop.test/admin%2Fx': '400',
  'https://shop.test/admin;x': '400',
  'https://shop.test/a/..;/admin': '400',
  'https://shop.test/a%2F..%2Fadmin': '400',
  'https://shop.test/a\\..\\admin': '400',
  'https://shop.test/admin%00': '400',
  'https://shop.test/admin#x': '400',
});

test('redirects: they keep the method, the rest of the path and the query', outcomes, {
  'http://shop.test/api/v1/a?b=%20&c': '308 https://shop.test:PORT/api/v1/a?b=%20&c',
  'http://both.test/': 'both /',
  'http://plain.test/': 'plain /',
  'https://plain.test/': '404',
  'http://www.test/a?b': '308 https://shop.test/a?b',
  'https://www.test/': '308 https://shop.test/',
  'https://old.test/old/shop': '308 http://new.test:81/new',
  'https://old.test/old/shop?a=/b': '308 http://new.test:81/new?a=/b',
  'https://old.test/old/shop/a/?b': '308 http://new.test:81/new/a/?b',
});

test('challenges: a routed host answers before every rule of its routes', async (t) => {
  for (const origin of ['http://shop.test', 'http://closed.test', 'http://www.test', 'https://shop.test'])
    t.is((await lab.ask(origin + CHALLENGE)).body.toString(), `${TOKEN}.thumb`);
});

test('challenges: other hosts and malformed tokens are ordinary requests', outcomes, {
  [`http://unknown.test${CHALLENGE}`]: '404',
  [`http://plain.test${CHALLENGE}`]: `plain ${CHALLENGE}`,
  [`http://closed.test${CHALLENGE}<b>`]: '404',
  'http://closed.test/.well-known/acme-challenge/short': '404',
});

test("forwarded headers: they describe the connection, of either family, and replace the client's", async (t) => {
  const names = ['x-forwarded-for', 'x-forwarded-proto', 'x-forwarded-host', 'x-forwarded-port', 'x-real-ip'];
  const dropped = ['forwarded', 'x-forwarded-user', 'x_forwarded_for', 'proxy'];
  const claims = Object.fromEntries([...names, ...dropped].map((name) => [name, '192.0.2.1']));
  for (const [scheme, from, port] of [
    ['https', '::1', lab.httpsPort],
    ['http', '127.0.0.9', lab.httpPort],
  ] as const) {
    const { headers } = await lab.echo(`${scheme}://both.test/`, { from, headers: claims });
    t.deepEqual(
      names.map((name) => headers[name]),
      [from, scheme, 'both.test', `${port}`, from],
    );
    t.deepEqual(
      dropped.filter((name) => name in headers),
      [],
    );
  }
  t.is((await lab.echo('https://shop.test/api/v1')).headers['x-forwarded-prefix'], '/api/v1');
});

test('headers: texts of labels arrive as they are, and empty ones remove the header', async (t) => {
  const { headers } = await lab.echo('https://both.test/', {
    headers: { 'x-gone': '1', 'x-text': 'client' },
  });
  t.deepEqual([headers['x-text'], headers['x-gone']], [TEXT, undefined]);
  const reply = await lab.ask('https://both.test/');
  t.deepEqual([reply.headers['x-text'], reply.headers.server], [TEXT, undefined]);
});

test('HSTS: it is sent only by HTTPS', async (t) => {
  t.is((await lab.ask('https://both.test/')).headers['strict-transport-security'], 'max-age=60; preload');
  t.is((await lab.ask('http://both.test/')).headers['strict-transport-security'], undefined);
});

test('error pages: they contain only the status', async (t) => {
  const { headers, body } = await lab.ask('https://unknown.test/');
  t.deepEqual(
    [body.toString(), headers['content-type'], headers.server],
    ['404 Not Found\n', 'text/plain', undefined],
  );
});

test('tunnels: CONNECT is refused, and no task is asked to switch to HTTP/2', async (t) => {
  const socket = connect(lab.httpPort, '127.0.0.1');
  socket.write('CONNECT both.test:80 HTTP/1.1\r\nhost: both.test:80\r\nconnection: close\r\n\r\n');
  t.regex(await text(socket), /^HTTP\/1.1 405/);
  const { headers } = await lab.echo('http://both.test/', {
    headers: { connection: 'upgrade', upgrade: 'h2c' },
  });
  t.is(headers.upgrade, undefined);
});

test('TLS: versions before 1.2 and ciphers without forward secrecy or AEAD are refused', async (t) => {
  const handshake = async (opts: tls.ConnectionOptions): Promise<void> => {
    const socket = tls.connect({
      host: '127.0.0.1',
      port: lab.httpsPort,
      rejectUnauthorized: false,
      ...opts,
    });
    await once(socket, 'secureConnect').finally(() => socket.destroy());
  };
  await handshake({ maxVersion: 'TLSv1.2' });
  const old = { minVersion: 'TLSv1', maxVersion: 'TLSv1.1', ciphers: 'ALL:@SECLEVEL=0' } as const;
  await t.throwsAsync(handshake(old), { message: /alert protocol version/ });
  const cbc = { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-SHA' } as const;
  await t.throwsAsync(handshake(cbc), { message: /alert handshake failure/ });
});

test('log: a line names the route, the task, the client and the path as it was sent', async (t) => {
  await lab.ask('https://shop.test/api/v1/logged?secret', { from: '127.0.0.7' });
  const line = await waitFor('the line', () => lab.logLines.find((each) => each.includes('logged')));
  t.regex(line, /^request\t\d+\tapi\/\tapi\t127\.0\.0\.7\t.*\t200\t.*v1\\?\/logged\t/);
});
