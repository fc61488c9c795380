import { once } from 'node:events';
import http, { type IncomingMessage, type ServerResponse } from 'node:http';
import { connect } from 'node:net';
import { availableParallelism } from 'node:os';
import { buffer, text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { constants, gunzipSync } from 'node:zlib';
import test from 'ava';
import { causeOf } from '#agent/ingress/requests/cause.ts';
import { PlanLab } from '#test/support/ingress/plan-lab.ts';
import { servedRoute } from '#test/support/ingress/served-route.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* Large heads, slow answers, and load balancers in front. */

const BALANCER = '127.0.2.1';
const LARGE = { maxHeaderSize: 200_000 };
const PART = 'step: 1\n\n';
const PAGE = '<p>text</p>'.repeat(1_000);
const lab = new PlanLab();
const open = new Map<string, ServerResponse>();

function answer({ url = '', headers }: IncomingMessage, response: ServerResponse): void {
  const [, kind, value = ''] = url.split('/');
  if (kind === 'cookies') {
    const cookies = Array.from({ length: Number(value) }, (_, at) => `c${at}=${'x'.repeat(300)}`);
    response.setHeader('set-cookie', cookies).end();
  } else if (kind === 'stream') {
    open.set(url, response);
    response.writeHead(200, { 'content-type': `text/${value}` }).write(PART);
  } else if (kind === 'chunks') response.writeHead(200, { 'content-type': 'text/html' }).end(PAGE);
  else if (kind === 'large') {
    const body = PAGE.repeat(Number(value));
    response
      .writeHead(200, {
        'content-type': 'text/html',
        ...(url.endsWith('sized') && { 'content-length': body.length }),
      })
      .end(body);
  } else if (kind === 'login') response.writeHead(401).end(PAGE.repeat(5));
  else response.end(`${headers['x-real-ip']} ${headers.cookie?.length}`);
}

test.before(async () => {
  const tasks = [await lab.listen('a', http.createServer(LARGE, answer))];
  const authRoute = { serviceId: servedRoute('web', []).serviceId, name: '' };
  const routes = [
    servedRoute('web', tasks, { compress: 'true', https: 'optional' }),
    servedRoute('impatient', tasks, { timeout: '1s' }),
    servedRoute('guarded', tasks, { 'forward-auth': 'web/login' }, { authRoute }),
  ];
  await lab.start(routes, { proxyProtocolFrom: [`${BALANCER}/32`] });
});

test.after.always(() => lab[Symbol.asyncDispose]());

const cookieOf = (bytes: number): string => `a=${'x'.repeat(bytes - 2)}`;

async function statusByHttp2(path: string, cookie: string | string[]): Promise<number | undefined> {
  const stream = (await lab.http2('web.test')).request({ ':path': path, cookie });
  const [headers] = await once(stream.resume(), 'response');
  return headers[':status'];
}

test('heads: a request may have 64 KiB', async (t) => {
  const cookie = cookieOf(64_000);
  t.is(`${(await lab.ask('https://web.test/', { headers: { cookie } })).body}`, '127.0.0.1 64000');
  t.is(await lab.status(`https://web.test/?${cookie}`), 200);
  t.is(await statusByHttp2('/', Array(200).fill(cookieOf(250))), 200);
});

test('heads: a longer one gets 431, and its log line says why', async (t) => {
  const cookie = cookieOf(100_000);
  t.is(await lab.status('https://web.test/long1', { headers: { cookie } }), 431);
  t.is(await statusByHttp2('/long2', Array(20).fill(cookieOf(3_500))), 431);
  for (const path of ['long1', 'long2']) {
    const line = await lab.lineOf(path);
    t.deepEqual(
      [line.host, causeOf(line)],
      [
        'web.test',
        'the address and headers of the request have more than 64 KiB (24 KiB with shoal.ingress.buffers=small)',
      ],
    );
  }
});

test('heads: the log also explains one that HAProxy cannot read whole', async (t) => {
  await lab.status('https://web.test/', { headers: { cookie: cookieOf(200_000) } }).catch(() => undefined);
  const line = await waitFor('the line', () => lab.linesOf('').find(({ status }) => status === 400));
  t.regex(causeOf(line) ?? '', /more than 64 KiB/);
});

test('heads: with small buffers, a request may have 24 KiB', async (t) => {
  await using lab = new PlanLab();
  const server = http.createServer({ maxHeaderSize: 100_000 }, (_request, response) => response.end());
  await lab.start([servedRoute('web', [await lab.listen('a', server)])], { hasSmallBuffers: true });
  const statusWith = (bytes: number) =>
    lab.status('https://web.test/', { headers: { cookie: 'x'.repeat(bytes) } });
  t.deepEqual([await statusWith(24_000), await statusWith(25_000)], [200, 431]);
});

test('reuse: POSTs share connections to a task only with reuse=all', async (t) => {
  await using lab = new PlanLab();
  const tasks = [await lab.echoTask('a')];
  await lab.start([servedRoute('safe', tasks), servedRoute('all', tasks, { reuse: 'all' })]);
  const ports = new Set<number>();
  // Each thread of HAProxy keeps its own idle connections, for less time than a long wait pauses between its attempts.
  await waitFor('a connection is used again', async () => {
    for (let sent = 0; sent <= 2 * availableParallelism(); sent++) {
      const { peerPort } = await lab.echo('https://all.test/', { method: 'POST', body: 'order' });
      if (ports.size === ports.add(peerPort).size) return true;
    }
    return false;
  });
  const own = new Set<number>();
  for (let sent = 0; sent < 20; sent++)
    own.add((await lab.echo('https://safe.test/', { method: 'POST', body: 'order' })).peerPort);
  t.is(own.size, 20);
});

test('reuse: a task is not told that the connection of a POST ends, so that it frames its response', async (t) => {
  await using lab = new PlanLab();
  const closed = Promise.withResolvers<string | undefined>();
  const server = http.createServer({ keepAliveTimeout: 0 }, ({ headers, socket }, response) => {
    socket.on('close', () => closed.resolve(headers.connection));
    response.end();
  });
  await lab.start([servedRoute('web', [await lab.listen('a', server)])]);
  t.is(await lab.status('https://web.test/', { method: 'POST', body: 'order' }), 200);
  t.is(await closed.promise, undefined);
});

test('heads: an answer may have 64 KiB in many headers', async (t) => {
  const request = http.get({
    ...LARGE,
    host: '127.0.0.1',
    port: lab.httpPort,
    path: '/cookies/200',
    headers: { host: 'web.test' },
    agent: false,
  });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  t.is(response.resume().headers['set-cookie']?.length, 200);
});

test('heads: a large login page of forward authentication arrives whole', async (t) => {
  t.is(`${(await lab.ask('https://guarded.test/')).body}`, PAGE.repeat(5));
});

test('compression: a part of a slow answer arrives whole before the next', async (t) => {
  for (const type of ['plain', 'html']) {
    const request = lab.request(`https://web.test/stream/${type}`, {
      headers: { 'accept-encoding': 'gzip' },
    });
    const [response] = (await once(request.end(), 'response')) as [IncomingMessage];
    const parts: Buffer[] = [];
    response.on('data', (part) => parts.push(part)).on('error', () => undefined);
    const isCompressed = response.headers['content-encoding'] === 'gzip';
    const read = (bytes: Buffer): Buffer =>
      isCompressed ? gunzipSync(bytes, { finishFlush: constants.Z_SYNC_FLUSH }) : bytes;
    t.true(await waitFor('the part', () => `${read(Buffer.concat(parts))}` === PART));
    request.destroy();
  }
});

test('compression: an answer in chunks that comes at once is compressed', async (t) => {
  const { headers, body } = await lab.ask('https://web.test/chunks', {
    headers: { 'accept-encoding': 'gzip' },
  });
  t.deepEqual([headers['content-encoding'], `${gunzipSync(body)}`], ['gzip', PAGE]);
});

test('large answers: by HTTP/2 they arrive whole, and their requests end', async (t) => {
  const session = await lab.http2('web.test');
  for (const pages of [9, 300])
    for (const encoding of ['gzip', 'identity'])
      for (const kind of ['sized', 'chunked']) {
        const id = `${pages}-${encoding}-${kind}`;
        const stream = session.request({ ':path': `/large/${pages}/${id}`, 'accept-encoding': encoding });
        const [[headers], bytes] = await Promise.all([once(stream, 'response'), buffer(stream)]);
        t.true(`${headers['content-encoding'] ? gunzipSync(bytes) : bytes}` === PAGE.repeat(pages), id);
        t.like(await lab.lineOf(id), { status: 200, termination: '--' });
      }
});

test('streams: silent events outlast the timeout that ends another silent answer', async (t) => {
  const begin = async (path: string, accept: string): Promise<IncomingMessage> => {
    const request = lab.request(`https://impatient.test${path}`, { headers: { accept } });
    return (await once(request.end(), 'response'))[0];
  };
  const events = await begin('/stream/event-stream', 'text/event-stream');
  await text(await begin('/stream/csv', '*/*')).catch(() => undefined);
  open.get('/stream/event-stream')?.end(PART);
  t.is(await text(events), PART + PART);
  t.true((await lab.lineOf('event-stream')).isStream);
});

const HEAD = 'GET / HTTP/1.0\r\nHost: web.test\r\n\r\n';
const PROXY_LINE = 'PROXY TCP6 2001:db8::7 2001:db8::1 5123 443\r\n';

function send(localAddress: string, bytes: string): Promise<string> {
  const socket = connect({ host: '127.0.0.1', port: lab.httpPort, localAddress });
  socket.write(bytes);
  return text(socket).catch(() => '');
}

test('PROXY protocol: it gives the client, with and without TLS', async (t) => {
  t.regex(await send(BALANCER, PROXY_LINE + HEAD), /2001:db8::7 undefined$/);
  const socket = connect({ host: '127.0.0.1', port: lab.httpsPort, localAddress: BALANCER });
  await new Promise((resolve) => socket.write(PROXY_LINE, resolve));
  const secured = connectTls({ socket, servername: 'web.test', rejectUnauthorized: false });
  secured.write(HEAD);
  t.regex(await text(secured), /2001:db8::7 undefined$/);
});

test('PROXY protocol: only the balancers may use it, and they must', async (t) => {
  t.regex(await send('127.0.0.1', PROXY_LINE + HEAD), /^HTTP\/1.1 400/);
  t.is(await send(BALANCER, HEAD), '');
});

test('health address: it needs no host, and fails on a node that is leaving but still serves', async (t) => {
  t.regex(await send('127.0.0.1', 'GET /.shoal/health HTTP/1.0\r\n\r\n'), /^HTTP\/1.1 200/);
  await using leaving = new PlanLab();
  await leaving.start([servedRoute('web', [await leaving.echoTask('a')])], { isLeaving: true });
  t.is(await leaving.status('http://192.0.2.1/.shoal/health'), 503);
  t.is(await leaving.status('https://web.test/'), 200);
});
