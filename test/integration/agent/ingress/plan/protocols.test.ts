import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import http, { type IncomingMessage } from 'node:http';
import http2, { type IncomingHttpHeaders } from 'node:http2';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import tls from 'node:tls';
import { gunzipSync } from 'node:zlib';
import test from 'ava';
import { WebSocket, WebSocketServer } from 'ws';
import { type Echo, PlanLab } from '#test/support/ingress/plan-lab.ts';
import { selfSigned } from '#test/support/ingress/process-lab.ts';
import { servedRoute } from '#test/support/ingress/served-route.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

/* A route passes TLS through, so all other connections here take the second hop. */

const PAGE = '<p>text</p>'.repeat(1_000);
/** Checking a password against it stops a thread of HAProxy for longer than a held connection sleeps. */
const SLOW_USER = `ann:$2y$09$${'a'.repeat(53)}`;
const pem = await selfSigned('task');
const lab = new PlanLab();

function streamServer(): http.Server {
  const server = http.createServer(({ url }, response) => {
    if (url === '/events')
      response.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: 1\n\n');
    else response.writeHead(200, { 'content-type': 'text/html; charset=utf-8' }).end(PAGE);
  });
  new WebSocketServer({ server }).on('connection', (socket) =>
    socket.on('message', (data) => socket.send(data)).on('error', () => undefined),
  );
  return server;
}

/** Echoes each message at once, and ends with trailers, as a server of gRPC does. */
function grpcServer(): http2.Http2Server {
  return http2
    .createServer()
    .on('stream', (stream: http2.ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      stream.respond(
        { 'content-type': 'application/grpc', 'x-te': headers['te'] },
        { waitForTrailers: true },
      );
      stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' })).pipe(stream);
    });
}

let deaths = 0;
const dyingServer = (): http2.Http2Server =>
  http2.createServer().on('stream', (stream) => {
    deaths++;
    stream.on('error', () => undefined).session?.destroy();
  });

const tlsServer = (): https.Server =>
  https.createServer({ cert: pem, key: pem }, (_, response) => response.end('passed'));

test.before(async () => {
  const passed = [await lab.listen('passed', tlsServer())];
  await lab.start([
    servedRoute('web', [await lab.echoTask('web')], { host: 'web.test,web.passed.test' }),
    servedRoute('streams', [await lab.listen('streams', streamServer())], {
      compress: 'true',
      'body-limit': '2',
    }),
    servedRoute('grpc', [await lab.listen('grpc', grpcServer())], { protocol: 'grpc' }),
    servedRoute('quick', [await lab.listen('quick', grpcServer())], { protocol: 'grpc', timeout: '1s' }),
    servedRoute('hanging', [await lab.listen('hanging', http.createServer())], { timeout: '2s' }),
    servedRoute('dying', [await lab.listen('dying', dyingServer())], { protocol: 'grpc' }),
    servedRoute('passed', passed, { host: '*.passed.test', protocol: 'tls' }),
    servedRoute('private', passed, { protocol: 'tls', allow: '127.0.0.2' }),
    servedRoute('slow', [], { 'basic-auth': 'users' }, { users: SLOW_USER }),
    servedRoute('never', [], { protocol: 'tls', hold: '1s' }),
    servedRoute('later', [], { protocol: 'tls', hold: '10m' }),
  ]);
});

test.after.always(() => lab[Symbol.asyncDispose]());

test('HTTP/2: a request reaches a task that speaks HTTP/1.1', async (t) => {
  const stream = (await lab.http2('web.test')).request({ ':path': '/a?b', ':method': 'PUT' }).end('12345');
  t.like(JSON.parse(await text(stream)) as Echo, {
    url: '/a?b',
    bodyBytes: 5,
    headers: { host: 'web.test' },
  });
});

test('uploads: a large body arrives whole', async (t) => {
  const body = Buffer.alloc(20_000_000);
  t.is((await lab.echo('https://web.test/', { method: 'POST', body })).bodyBytes, body.length);
});

test('WebSocket: messages pass in both directions, and the body limit does not count them', async (t) => {
  const opts = { rejectUnauthorized: false, headers: { host: 'streams.test' } };
  const socket = new WebSocket(`wss://127.0.0.1:${lab.httpsPort}/`, opts);
  t.teardown(() => socket.terminate());
  await once(socket, 'open', { signal: timeLimit() });
  socket.send('hello');
  t.is(String((await once(socket, 'message', { signal: timeLimit() }))[0]), 'hello');
});

test('WebSocket: a client of HTTP/2 opens one with CONNECT (RFC 8441)', async (t) => {
  const headers = {
    ':method': 'CONNECT',
    ':protocol': 'websocket',
    ':path': '/',
    'sec-websocket-version': '13',
  };
  const stream = (await lab.http2('streams.test')).request(headers);
  t.like((await once(stream, 'response', { signal: timeLimit() }))[0], { ':status': 200 });
  // A binary frame with the byte 7, masked with zeros.
  stream.write(Buffer.from([0x82, 0x81, 0, 0, 0, 0, 7]));
  t.deepEqual(await once(stream, 'data', { signal: timeLimit() }), [Buffer.from([0x82, 1, 7])]);
});

test('gRPC: messages stream in both directions, and trailers arrive', async (t) => {
  const stream = (await lab.http2('grpc.test')).request({
    ':method': 'POST',
    ':path': '/a.B/C',
    te: 'trailers',
  });
  const [response, trailers] = [once(stream, 'response'), once(stream, 'trailers')];
  for (const message of ['one', 'two']) {
    stream.write(message);
    t.is(String(await once(stream, 'data', { signal: timeLimit() })), message);
  }
  stream.end().resume();
  t.like((await response)[0], { 'x-te': 'trailers' });
  t.like((await trailers)[0], { 'grpc-status': '0' });
});

test('gRPC: a silent stream outlasts the timeout that ends another silent answer', async (t) => {
  const session = await lab.http2('quick.test');
  const stream = session.request({ ':method': 'POST', 'content-type': 'application/grpc' });
  const other = (await lab.http2('hanging.test')).request();
  t.like((await once(other, 'response'))[0], { ':status': 504 });
  stream.write('late');
  t.is(String(await once(stream, 'data', { signal: timeLimit() })), 'late');
});

test('gRPC: a call whose task dies is not refused, which would make the client repeat it', async (t) => {
  const session = await lab.http2('dying.test');
  for (const hasEnded of [true, false]) {
    const stream = session.request({ ':method': 'POST' }).on('error', () => undefined);
    stream[hasEnded ? 'end' : 'write']('call');
    t.like((await once(stream, 'response'))[0], { ':status': 502 });
  }
  t.is(deaths, 2);
});

test('compression: text is compressed for clients that accept it', async (t) => {
  const { headers, body } = await lab.ask('https://streams.test/', {
    headers: { 'accept-encoding': 'br, gzip' },
  });
  t.deepEqual([gunzipSync(body).toString(), headers.vary], [PAGE, 'Accept-Encoding']);
  t.is((await lab.ask('https://streams.test/')).body.toString(), PAGE);
});

test('server-sent events: an event arrives uncompressed while the stream is open', async (t) => {
  const request = lab
    .request('https://streams.test/events', { headers: { 'accept-encoding': 'gzip' } })
    .end();
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  t.is(String(await once(response, 'data')), 'data: 1\n\n');
  response.destroy();
});

test("passthrough: the client sees the task's certificate", async (t) => {
  const opts = {
    host: '127.0.0.1',
    port: lab.httpsPort,
    servername: 'A.passed.test',
    rejectUnauthorized: false,
  };
  const socket = tls.connect(opts);
  t.teardown(() => socket.destroy());
  await once(socket, 'secureConnect', { signal: timeLimit() });
  t.is(socket.getPeerCertificate().fingerprint256, new X509Certificate(pem).fingerprint256);
});

test("passthrough: an exact host is decrypted, and its task gets the client's address", async (t) => {
  for (const from of ['127.0.0.5', '::1'])
    t.like((await lab.echo('https://web.passed.test/', { from })).headers, {
      'x-forwarded-for': from,
      'x-forwarded-proto': 'https',
    });
});

test('passthrough: a request for the host that arrives in another way is sent to its own connection', async (t) => {
  t.is((await lab.ask('http://private.test/a')).headers.location, `https://private.test:${lab.httpsPort}/a`);
  t.is(await lab.status('https://web.test/', { headers: { host: 'private.test' } }), 421);
});

test('passthrough: the allow list closes the connections of other clients', async (t) => {
  t.is(await lab.status('https://private.test/', { from: '127.0.0.2' }), 200);
  await t.throwsAsync(lab.ask('https://private.test/'), { code: 'ECONNRESET' });
});

test('passthrough: connections are held until a task runs, also while HAProxy is busy', async (t) => {
  const replies = Promise.all(Array.from({ length: 10 }, () => lab.ask('https://later.test/')));
  await waitFor('the held line', () => lab.logLines.includes('held later/'));
  const headers = { authorization: `Basic ${btoa('ann:wrong')}` };
  await Promise.all(Array.from({ length: 10 }, () => lab.status('https://slow.test/', { headers })));
  await lab.addTasks(
    servedRoute('later', [await lab.listen('later', tlsServer())], { protocol: 'tls', hold: '10m' }),
  );
  for (const { body } of await replies) t.is(body.toString(), 'passed');
});

test('passthrough: a held connection is closed if no task comes', async (t) => {
  await t.throwsAsync(lab.ask('https://never.test/'), { code: 'ECONNRESET' });
});
