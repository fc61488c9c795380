import { once } from 'node:events';
import { createServer, type Server, type ServerOptions } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import test from 'ava';
import { nullLog } from '#proto/base/log.ts';
import { readAll } from '#proto/http/body.ts';
import { route } from '#proto/http/router.ts';
import { serveApi } from '#proto/http/server.ts';
import { json } from '#proto/http/types.ts';
import { ADMINISTERED } from '#test/support/routes.ts';
import { selfSignedPem } from '#test/support/self-signed.ts';

const LIMIT_MS = 20;
const REQUESTS = {
  'a request': 'POST /job HTTP/1.1\r\nHost: x\r\n\r\n',
  'an upgrade': 'POST /job HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n',
};

/** Connects, and calls `send` once the server's time limit has passed. Returns the reply, and how often the route ran. */
async function sendLate(create: (opts: ServerOptions) => Server, send: (socket: Socket) => Socket) {
  const refused = Promise.withResolvers<Socket>();
  const makeServer = (opts: ServerOptions) =>
    create(opts).once('clientError', (_error, socket) => refused.resolve(socket as Socket));
  let runs = 0;
  await using server = await serveApi(
    {
      listen: [{ kind: 'tcp', host: '127.0.0.1', port: 0, makeServer }],
      routes: [route('POST /job', 'administer', () => json(++runs))],
      limits: { headersMsMax: LIMIT_MS },
      ...ADMINISTERED,
    },
    { log: nullLog },
  );
  const client = connect(Number(server.addresses[0]?.split(':')[1]), '127.0.0.1');
  const accepted = await refused.promise;
  const closed = new Promise((resolve) => accepted.once('close', resolve));
  const [reply] = await Promise.all([text(send(client)), closed]);
  return { reply, runs };
}

for (const [what, request] of Object.entries(REQUESTS)) {
  test(`${what} whose headers come too late gets status 408 and does not run`, async (t) => {
    const { reply, runs } = await sendLate(createServer, (socket) => socket.end(request));
    t.is(runs, 0);
    t.regex(reply, /^HTTP\/1\.1 408 .*the headers of the request/s);
  });

  test(`${what} whose TLS handshake comes too late gets status 408 and does not run`, async (t) => {
    const tls = selfSignedPem();
    const { reply, runs } = await sendLate(
      (opts) => createTlsServer({ ...opts, ...tls, handshakeTimeout: LIMIT_MS }),
      (socket) => connectTls({ socket, host: '127.0.0.1', ca: tls.ca }).end(request),
    );
    t.is(runs, 0);
    t.regex(reply, /^HTTP\/1\.1 408 .*the TLS handshake/s);
  });
}

test('a request whose body comes too late gets status 408, and its route does not get the body', async (t) => {
  const body = Promise.withResolvers<Buffer>();
  const http = createServer({ connectionsCheckingInterval: LIMIT_MS });
  const read = route('POST /job', 'administer', async (request) => {
    // The time is up only now, so the headers cannot be late.
    Object.assign(http, { headersTimeout: 1, requestTimeout: 1 });
    body.resolve(readAll(request.body, 100));
    return json((await body.promise).length);
  });
  await using server = await serveApi(
    {
      listen: [{ kind: 'tcp', host: '127.0.0.1', port: 0, makeServer: () => http }],
      routes: [read],
      ...ADMINISTERED,
    },
    { log: nullLog },
  );
  const port = Number(server.addresses[0]?.split(':')[1]);
  await using client = connect({ port, host: '127.0.0.1', allowHalfOpen: true }).on('error', () => undefined);
  client.write('POST /job HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n1');
  const [reply] = await once(client, 'data');
  client.end('2');
  await t.throwsAsync(body.promise);
  t.regex(String(reply), /^HTTP\/1\.1 408 .*the body of the request/s);
});
