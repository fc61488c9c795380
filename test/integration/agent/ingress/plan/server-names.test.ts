import { once } from 'node:events';
import type { ClientHttp2Session, IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http2';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import tls from 'node:tls';
import test from 'ava';
import type { ServedRoute } from '#proto/types/ingress/state.ts';
import { type Echo, PlanLab } from '#test/support/ingress/plan-lab.ts';
import { selfSigned } from '#test/support/ingress/process-lab.ts';
import { servedRoute } from '#test/support/ingress/served-route.ts';
import { timeLimit } from '#test/support/wait-for.ts';

/* The host of a request decides on its route and rules, whichever name its connection was opened for. */

/** The password is `other`. */
const BOB = 'bob:$2y$04$abcdefghijklmnopqrstuu0HtfOlPbTiymk5tcV.3TsFPDd3SYZqu';
const pem = await selfSigned('*.wild.test');
const labs = { direct: new PlanLab(), 'with passthrough': new PlanLab() };
const passing = labs['with passthrough'];

/** For each host, the task that answers a client without credentials, or the status. */
const OUTCOMES = {
  'open.wild.test': 'wild',
  'shop.wild.test': 'shop',
  'office.wild.test': '403',
  'OFFICE.wild.test.:443': '403',
  'basic.wild.test': '401',
  'forward.wild.test': '503',
  'plain.wild.test': '404',
  'unknown.test': '404',
};

async function decryptedRoutes(lab: PlanLab): Promise<ServedRoute[]> {
  const route = async (name: string, keys = {}, more = {}): Promise<ServedRoute> =>
    servedRoute(name, [await lab.echoTask(name)], { host: `${name}.wild.test`, ...keys }, more);
  return [
    await route('wild', { host: '*.wild.test' }),
    await route('shop'),
    await route('office', { allow: '127.0.0.2' }),
    await route('basic', { 'basic-auth': 'users' }, { users: BOB }),
    await route('forward', { 'forward-auth': 'missing' }),
    await route('plain', { https: 'off' }),
  ];
}

test.before(async () => {
  const certificates = new Map([['*.wild.test', pem]]);
  const server = https.createServer({ cert: pem, key: pem }, (_, response) =>
    response.end('{"task":"passed"}'),
  );
  const tasks = [await passing.listen('passed', server)];
  const passed = [
    servedRoute('passed', tasks, { host: 'passed.wild.test', protocol: 'tls' }),
    servedRoute('private', tasks, { host: 'private.wild.test', protocol: 'tls', allow: '127.0.0.2' }),
  ];
  await labs.direct.start(await decryptedRoutes(labs.direct), {}, certificates);
  await passing.start([...(await decryptedRoutes(passing)), ...passed], {}, certificates);
});

test.after.always(() => Promise.all(Object.values(labs).map((lab) => lab[Symbol.asyncDispose]())));

function outcomeOf(status: unknown, body: string): string {
  return status === 200 ? (JSON.parse(body) as Echo).task : String(status);
}

async function byHttp1(lab: PlanLab, serverName: string, host: string): Promise<string> {
  const { status, body } = await lab.ask(`https://${serverName}/`, { headers: { host } });
  return outcomeOf(status, body.toString());
}

async function byHttp2(
  session: ClientHttp2Session,
  host: string,
  more: OutgoingHttpHeaders = {},
): Promise<string> {
  const stream = session.request({ ':authority': host, ...more });
  const [headers] = (await once(stream, 'response', { signal: timeLimit() })) as [IncomingHttpHeaders];
  return outcomeOf(headers[':status'], await text(stream));
}

async function outcomesBy(ask: (host: string) => Promise<string>): Promise<Record<string, string>> {
  const entries = Object.keys(OUTCOMES).map(async (host) => [host, await ask(host)] as const);
  return Object.fromEntries(await Promise.all(entries));
}

for (const [kind, lab] of Object.entries(labs)) {
  test(`${kind}: the server name changes neither the task nor the rules of a host`, async (t) => {
    for (const name of ['shop.wild.test', 'office.wild.test', 'unknown.test'])
      t.deepEqual(await outcomesBy((host) => byHttp1(lab, name, host)), OUTCOMES);
  });

  test(`${kind}: each stream of HTTP/2 meets the rules of its host, also after one was admitted`, async (t) => {
    const session = await lab.http2('basic.wild.test');
    t.is(await byHttp2(session, 'basic.wild.test', { authorization: `Basic ${btoa('bob:other')}` }), 'basic');
    t.deepEqual(await outcomesBy((host) => byHttp2(session, host)), OUTCOMES);
  });

  test(`${kind}: in HTTP/2, a task never sees a Host that differs from the authority`, async (t) => {
    const session = await lab.http2('shop.wild.test');
    const stream = session.request({ ':authority': 'shop.wild.test', host: 'office.wild.test' });
    t.like(JSON.parse(await text(stream)), {
      task: 'shop',
      headers: { host: 'shop.wild.test', 'x-forwarded-host': 'shop.wild.test' },
    });
  });

  test(`${kind}: a request of HTTP/1.1 that names two hosts is refused`, async (t) => {
    for (const head of [
      'GET https://office.wild.test/ HTTP/1.1\r\nhost: shop.wild.test',
      'GET / HTTP/1.1\r\nhost: shop.wild.test\r\nhost: office.wild.test',
      'GET / HTTP/1.1\r\nhost: shop.wild.test:@office.wild.test',
    ]) {
      const socket = tls.connect({ host: '127.0.0.1', port: lab.httpsPort, rejectUnauthorized: false });
      socket.write(`${head}\r\nconnection: close\r\n\r\n`);
      t.regex(await text(socket), /^HTTP\/1.1 400/, head);
    }
  });
}

test('a passed host under a wildcard certificate is served only on its own connection', async (t) => {
  const session = await passing.http2('open.wild.test');
  for (const host of ['passed.wild.test', 'private.wild.test', 'PRIVATE.wild.test.:443']) {
    t.is(await byHttp2(session, host), '421');
    t.is(await byHttp1(passing, 'open.wild.test', host), '421');
  }
  t.is(await byHttp2(session, 'open.wild.test'), 'wild');
  t.is(await byHttp1(passing, 'passed.wild.test', 'passed.wild.test'), 'passed');
});

test('a passed connection reaches no task of another route', async (t) => {
  t.is(await byHttp1(passing, 'passed.wild.test', 'office.wild.test'), 'passed');
  await t.throwsAsync(byHttp1(passing, 'PRIVATE.wild.test', 'open.wild.test'), { code: 'ECONNRESET' });
});
