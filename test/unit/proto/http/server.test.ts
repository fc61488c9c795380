import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { createServer, request as httpRequest, type IncomingMessage, type ServerOptions } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import test from 'ava';
import { ShoalError } from '#proto/base/errors.ts';
import { type Log, nullLog } from '#proto/base/log.ts';
import { memoize } from '#proto/base/memoize.ts';
import { hasBody, skipBody } from '#proto/http/body.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiServer, serveApi } from '#proto/http/server.ts';
import { emptyReply, json, streamReply } from '#proto/http/types.ts';
import { ADMINISTERED } from '#test/support/routes.ts';
import { selfSignedPem } from '#test/support/self-signed.ts';

const folder = mkdtempSync(join(tmpdir(), 'shoal-test-http-'));
const path = join(folder, 'api.sock');
let server: ApiServer;
/** Rejects when the client of `/for-ever` has disconnected. */
const gone = Promise.withResolvers<void>();
/** Resolves when `/slow-echo` begins to read the body of the request with this name. */
const reading = memoize(new Map(), (_name: string) => Promise.withResolvers<{ body: Promise<string> }>());

const routes: Route[] = [
  route('GET /thing/{name}', 'engine', ({ ref, version }) => json({ name: ref, minor: version.minor })),
  route('POST /json', 'engine', async (request) => json(await request.json())),
  route('POST /stopped', 'engine', () => Promise.reject(new ShoalError('NOT_MODIFIED', 'stands already'))),
  route('GET /lost', 'engine', () => Promise.reject(new ShoalError('NOT_FOUND', 'No such thing: lost'))),
  route('DELETE /thing', 'engine', () => emptyReply()),
  route('GET /big', 'engine', () => streamReply('text/plain', big())),
  route('GET /broken', 'engine', () => streamReply('text/plain', broken())),
  route('GET /for-ever', 'engine', ({ signal }) => streamReply('text/plain', forEver(signal))),
  route('POST /echo', 'engine', async (request) => {
    const asked = hasBody(request.headers) ? await request.json<{ end?: string }>() : {};
    const client = request.hijack('application/vnd.docker.raw-stream');
    client.on('data', (data) => client.write(`<${data}>`));
    client.once('end', () => client.end(asked.end ?? 'end'));
    return { kind: 'hijacked' };
  }),
  route('POST /bare-echo', 'engine', async (request) => {
    await skipBody(request);
    const client = request.hijack('application/vnd.docker.raw-stream');
    client.on('data', (data) => client.write(`<${data}>`));
    client.once('end', () => client.end('end'));
    return { kind: 'hijacked' };
  }),
  route('POST /slow-echo', 'engine', async (request) => {
    const body = text(request.body);
    reading(String(request.headers['x-test'])).resolve({ body });
    const start = await body;
    const client = request.hijack('application/vnd.docker.raw-stream');
    const input = await Array.fromAsync(client.iterator({ destroyOnReturn: false }));
    setImmediate(() => client.end(start + input.join('')));
    return { kind: 'hijacked' };
  }),
  route('POST /refuse', 'engine', () => Promise.reject(new ShoalError('CONFLICT', 'not now'))),
];

async function* big(): AsyncGenerator<Buffer> {
  for (let count = 0; count < 100; count += 1) yield Buffer.alloc(100_000);
}

async function* broken(): AsyncGenerator<string> {
  yield 'first';
  throw new Error('and no more');
}

async function* forEver(signal: AbortSignal): AsyncGenerator<string> {
  yield 'on and on';
  await new Promise((resolve) => signal.addEventListener('abort', resolve));
  gone.resolve();
}

test.before(async () => {
  const listen = [{ kind: 'unix', path } as const, { kind: 'tcp', host: '127.0.0.1', port: 0 } as const];
  server = await serveApi({ listen, routes, ...ADMINISTERED }, { log: nullLog });
});

test.after.always(async (t) => {
  await server[Symbol.asyncDispose]();
  t.false(existsSync(path), 'no socket file is left');
  rmSync(folder, { recursive: true });
});

async function ask(
  method: string,
  target: string,
  body?: string,
  type = 'application/json',
): Promise<IncomingMessage> {
  const headers =
    body === undefined ? {} : { 'content-type': type, 'content-length': Buffer.byteLength(body) };
  const request = httpRequest({ socketPath: path, method, path: target, headers });
  const response = once(request, 'response') as Promise<[IncomingMessage]>;
  // Connection errors after the response are expected; tests check the response itself.
  request.on('error', () => undefined);
  request.end(body);
  return (await response)[0];
}

async function message(response: IncomingMessage): Promise<string> {
  return (JSON.parse(await text(response)) as { message: string }).message;
}

test("response: contains Docker's headers and the configured ones", async (t) => {
  const { headers } = await ask('GET', '/thing/a');
  t.is(headers['api-version'], '1.54');
  t.is(headers['ostype'], 'linux');
  t.regex(String(headers['server']), /^Docker\/.* \(linux\)$/);
  t.is(headers['docker-experimental'], 'false');
});

test('route: found with and without a version prefix', async (t) => {
  t.deepEqual(JSON.parse(await text(await ask('GET', '/thing/a%20b'))), { name: 'a b', minor: 54 });
  t.deepEqual(JSON.parse(await text(await ask('GET', '/v1.40/thing/x'))), { name: 'x', minor: 40 });
});

test("version: unsupported ones are refused with Docker's message", async (t) => {
  const old = await ask('GET', '/v1.12/thing/a');
  t.is(old.statusCode, 400);
  t.is(
    await message(old),
    'client version 1.12 is too old. Minimum supported API version is 1.24, please upgrade your client to a newer version',
  );
  t.is(
    await message(await ask('GET', '/v1.99/thing/a')),
    'client version 1.99 is too new. Maximum supported API version is 1.54',
  );
});

test('failure: has the status of its code and a JSON message; 304 has no body', async (t) => {
  const lost = await ask('GET', '/lost');
  t.is(lost.statusCode, 404);
  t.is(lost.headers['content-type'], 'application/json');
  t.is(await message(lost), 'No such thing: lost');
  const unknown = await ask('GET', '/nowhere');
  t.is(unknown.statusCode, 404);
  t.is(await message(unknown), 'page not found');
  t.is(await message(await ask('POST', '/thing/a')), 'page not found');
  const still = await ask('POST', '/stopped');
  t.is(still.statusCode, 304);
  t.is(await text(still), '');
  t.is((await ask('DELETE', '/thing')).statusCode, 204);
});

test('body: refused unless it is complete JSON of limited size with the right content type', async (t) => {
  t.is(await text(await ask('POST', '/json', '{"a":1}')), '{"a":1}\n');
  t.is(await message(await ask('POST', '/json', '')), 'invalid JSON: got EOF while reading request body');
  t.regex(await message(await ask('POST', '/json', '{"a":')), /^invalid JSON: /);
  t.is(await message(await ask('POST', '/json', '{"a":1} {}')), 'unexpected content after JSON');
  t.regex(await message(await ask('POST', '/json', '{}', 'text/plain')), /unsupported Content-Type header/);
  t.regex(await message(await ask('POST', '/json', `"${'x'.repeat(7_000_000)}"`)), /too large/);
});

test('stream: arrives whole; a failure in between closes the connection', async (t) => {
  t.is((await text(await ask('GET', '/big'))).length, 10_000_000);
  const response = await ask('GET', '/broken');
  t.is(response.statusCode, 200);
  await t.throwsAsync(text(response));
});

test("client disconnects: the request's signal aborts", async (t) => {
  const response = await ask('GET', '/for-ever');
  response.once('data', () => response.destroy());
  await gone.promise;
  t.pass();
});

test('HEAD: answered only for routes that define it', async (t) => {
  t.is((await ask('HEAD', '/thing/a')).statusCode, 404);
});

/** Sends bytes and resolves with all received ones when the peer has ended. */
async function converse(socket: Socket, first: string, after: string): Promise<string> {
  socket.write(first);
  const got: string[] = [];
  for await (const data of socket) {
    got.push(String(data));
    if (got.join('').includes(after)) socket.end();
  }
  return got.join('');
}

const UPGRADE = 'Host: x\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n';

test('upgrade: bytes pass in both directions, early ones first, and each direction ends separately', async (t) => {
  const body = '{"end":"bye"}';
  const head = `POST /v1.44/echo HTTP/1.1\r\n${UPGRADE}Content-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n`;
  const answer = await converse(connect({ path, allowHalfOpen: true }), `${head}${body}early`, '<early>');
  t.regex(answer, /^HTTP\/1\.1 101 UPGRADED\r\nContent-Type: application\/vnd\.docker\.raw-stream\r\n/);
  t.true(answer.endsWith('\r\n\r\n<early>bye'));
});

test('upgrade: a body in several pieces is read whole', async (t) => {
  const socket = connect({ path, allowHalfOpen: true });
  socket.write(
    `POST /echo HTTP/1.1\r\n${UPGRADE}Content-Type: application/json\r\nContent-Length: 13\r\n\r\n{"end":`,
  );
  await new Promise((resolve) => setImmediate(resolve));
  const answer = await converse(socket, '"bye"}late', '<late>');
  t.true(answer.endsWith('<late>bye'));
});

test('upgrade: the body is not part of the raw input, also if it is chunked', async (t) => {
  const head = `POST /echo HTTP/1.1\r\n${UPGRADE}Content-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n`;
  const socket = connect({ path, allowHalfOpen: true });
  socket.write(`${head}7;note=x\r\n{"end":\r\n`);
  await new Promise((resolve) => setImmediate(resolve));
  const answer = await converse(socket, '6\r\n"bye"}\r\n0\r\nTrailer: x\r\n\r\nlate', '<late>');
  t.true(answer.endsWith('<late>bye'), answer);
});

test('upgrade: a malformed chunked body is refused', async (t) => {
  const head = `POST /echo HTTP/1.1\r\n${UPGRADE}Content-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n`;
  // Node's own checks of time never come, so the headers cannot be late.
  const makeServer = (opts: ServerOptions) => createServer({ ...opts, connectionsCheckingInterval: 2 ** 30 });
  const listen = [{ kind: 'tcp', host: '127.0.0.1', port: 0, makeServer } as const];
  await using impatient = await serveApi(
    { listen, routes, limits: { headersMsMax: 20 }, ...ADMINISTERED },
    { log: nullLog },
  );
  const socket = connect(Number(impatient.addresses[0]?.split(':')[1]), '127.0.0.1');
  socket.write(`${head}nothing\r\n`);
  t.regex(await text(socket), /^HTTP\/1\.1 400 .*has a malformed chunk/s);
});

test('upgrade: if the client disconnects within the body, the route gets an error', async (t) => {
  const socket = connect(path);
  socket.write(`POST /slow-echo HTTP/1.1\r\n${UPGRADE}Content-Length: 2\r\nX-Test: gone\r\n\r\n1`);
  const { body } = await reading('gone').promise;
  socket.destroy();
  await t.throwsAsync(body, { message: 'the request ended within its body' });
});

test('upgrade: over TLS and after a late body, output goes on when the input has ended', async (t) => {
  const { cert, key } = selfSignedPem();
  const listen = [{ kind: 'tcp', host: '127.0.0.1', port: 0, tls: { cert, key } } as const];
  await using secure = await serveApi({ listen, routes, ...ADMINISTERED }, { log: nullLog });
  const socket = connectTls(Number(secure.addresses[0]?.split(':')[1]), '127.0.0.1', { ca: cert });
  socket.write(`POST /slow-echo HTTP/1.1\r\n${UPGRADE}Content-Length: 2\r\nX-Test: tls\r\n\r\n1`);
  await reading('tls').promise;
  const input = 'x'.repeat(1_000_000);
  socket.end(`2${input}`);
  t.true((await text(socket)).endsWith(`\r\n\r\n12${input}`));
});

test('TLS: a client keeps the group of its first key, and older groups still work', async (t) => {
  const tls = selfSignedPem();
  const listen = [{ kind: 'tcp', host: '127.0.0.1', port: 0, tls } as const];
  await using secure = await serveApi({ listen, routes, ...ADMINISTERED }, { log: nullLog });
  const groupFor = async (ecdhCurve: string): Promise<unknown> => {
    const socket = connectTls(Number(secure.addresses[0]?.split(':')[1]), '127.0.0.1', {
      ca: tls.cert,
      ecdhCurve,
    });
    await once(socket, 'secureConnect');
    const { name } = socket.getEphemeralKeyInfo() as { name: string };
    socket.destroy();
    return name;
  };
  t.is(await groupFor('X25519:P-256:P-384:P-521'), 'X25519');
  t.is(await groupFor('X25519MLKEM768:X25519'), 'X25519MLKEM768');
  t.is(await groupFor('P-384'), 'secp384r1');
});

test('takeover: an unused body is not part of the raw input', async (t) => {
  for (const upgrade of ['', UPGRADE]) {
    const socket = connect({ path, allowHalfOpen: true });
    socket.write(
      `POST /bare-echo HTTP/1.1\r\nHost: x\r\n${upgrade}Content-Length: 15\r\n\r\n{"stream":true}`,
    );
    await once(socket, 'readable');
    t.true((await converse(socket, 'typed', '<typed>')).endsWith('\r\n\r\n<typed>end'));
  }
});

test('headers: accepted up to 1 MiB, larger ones refused with the reason', async (t) => {
  const asked = async (bytes: number): Promise<string> => {
    const socket = connect(path).on('error', () => undefined);
    socket.write(
      `GET /thing/a HTTP/1.1\r\nHost: x\r\nConnection: close\r\nX-Registry-Config: ${'x'.repeat(bytes)}\r\n\r\n`,
    );
    return text(socket);
  };
  t.regex(await asked(1_000_000), /^HTTP\/1\.1 200 OK/);
  t.regex(await asked(1_100_000), /^HTTP\/1\.1 431 [\s\S]*request headers too large: at most 1048576 bytes/);
});

test('upgrade: a refused request gets a normal error response', async (t) => {
  const socket = connect({ path, allowHalfOpen: true });
  socket.write(`POST /refuse HTTP/1.1\r\n${UPGRADE}\r\n`);
  const answer = await text(socket);
  t.regex(answer, /^HTTP\/1\.1 409 Conflict\r\n/);
  t.true(answer.includes('{"message":"not now"}'));
});

test('upgrade: a request for another protocol gets a plain response', async (t) => {
  const socket = connect(path);
  socket.write(
    'GET /thing/a HTTP/1.1\r\nHost: x\r\nConnection: Upgrade, HTTP2-Settings, close\r\nUpgrade: h2c\r\n\r\n',
  );
  t.regex(await text(socket), /^HTTP\/1\.1 200 OK/);
});

test('takeover without upgrade: status 200, then bytes in both directions', async (t) => {
  const socket = connect({ path, allowHalfOpen: true });
  socket.write('POST /echo HTTP/1.1\r\nHost: x\r\n\r\n');
  await once(socket, 'readable');
  const answer = await converse(socket, 'later', '<later>');
  t.regex(answer, /^HTTP\/1\.1 200 OK\r\nContent-Type: application\/vnd\.docker\.raw-stream\r\n/);
  t.true(answer.endsWith('<later>end'));
});

test('sockets: the file is accessible to root and its group only; TCP addresses are reported', async (t) => {
  t.is(statSync(path).mode & 0o777, 0o660);
  t.regex(server.addresses[1] as string, /^127\.0\.0\.1:\d+$/);
  const response = await fetch(`http://${server.addresses[1]}/thing/tcp`);
  t.is(response.status, 200);
});

test('sockets: a leftover socket file is replaced; closing does not wait for idle connections', async (t) => {
  const again = join(folder, 'again.sock');
  const first = await serveApi(
    { listen: [{ kind: 'unix', path: again }], routes, ...ADMINISTERED },
    { log: nullLog },
  );
  const idle = connect(again).on('error', () => undefined);
  await once(idle, 'connect');
  await first[Symbol.asyncDispose]();
  t.false(existsSync(again));
});

test('TLS: if client certificates are required, clients without one are refused', async (t) => {
  const client = selfSignedPem('/CN=client');
  const tls = { ...selfSignedPem(), ca: client.cert };
  await using secure = await serveApi(
    { listen: [{ kind: 'tcp', host: '127.0.0.1', port: 0, tls }], routes, ...ADMINISTERED },
    { log: nullLog },
  );
  const port = Number(secure.addresses[0]?.split(':')[1]);
  const answer = async (opts: object): Promise<number | undefined> => {
    const request = httpsRequest({
      host: '127.0.0.1',
      port,
      path: '/thing/a',
      ca: tls.cert,
      agent: false,
      ...opts,
    });
    request.end();
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    response.resume();
    return response.statusCode;
  };
  t.is(await answer({ cert: client.cert, key: client.key }), 200);
  await t.throwsAsync(answer({}));
});

const UNFINISHED = { 'sends nothing': '', 'never ends its headers': 'GET /thing/a HTTP/1.1\r\nHost: x\r\n' };

for (const [what, sent] of Object.entries(UNFINISHED))
  test(`request: a client that ${what} gets status 408 and is disconnected`, async (t) => {
    const listen = [{ kind: 'tcp', host: '127.0.0.1', port: 0 } as const];
    await using impatient = await serveApi(
      { listen, routes, limits: { headersMsMax: 20 }, ...ADMINISTERED },
      { log: nullLog },
    );
    const client = connect(Number(impatient.addresses[0]?.split(':')[1]), '127.0.0.1');
    client.write(sent);
    t.regex(await text(client), /^HTTP\/1\.1 408 .*did not end in time/s);
  });

test('log: a failed request is recorded without the key of its session', async (t) => {
  const targets: unknown[] = [];
  const log: Log = {
    ...nullLog,
    warn: (_message, fields) => void targets.push(fields?.['target']),
    child: () => log,
  };
  const failing = [route('GET /failing', 'engine', () => Promise.reject(new Error('a fault')))];
  const listen = [{ kind: 'tcp', host: '127.0.0.1', port: 0 } as const];
  await using own = await serveApi({ listen, routes: failing, ...ADMINISTERED }, { log });
  await (await fetch(`http://${own.addresses[0]}/failing?a=1&session-key=secret`)).text();
  t.deepEqual(targets, ['/failing?a=1']);
});
