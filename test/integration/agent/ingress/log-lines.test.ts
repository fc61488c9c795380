import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import test from 'ava';
import * as format from '#agent/ingress/plan/log-format.ts';
import { systemClock } from '#proto/base/clock.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { RequestLab } from '../../../unit/agent/ingress/requests/request-lab.ts';

function configIn(folder: string): string {
  return `global
  nbthread 1
ring lines
  format raw
  timeout connect 1m
  timeout server 1m
  maxlen ${format.LOG_LINE_BYTES_MAX}
  server daemon unix@${folder}/log.sock
defaults
  log ring@lines len ${format.LOG_LINE_BYTES_MAX} format raw local0
  timeout connect 1m
  timeout client 1m
  timeout server 1m
listen http
  mode http
  bind unix@${folder}/http.sock
  ${[format.HTTP_LOG_FORMAT, ...format.LOG_RULES].join('\n  ')}
  http-request set-var(${format.ROUTE_VARIABLE}) str(web/)
  server task1 unix@${folder}/task.sock
listen tls
  mode tcp
  bind unix@${folder}/tls.sock
  ${format.TLS_LOG_FORMAT}
  tcp-request inspect-delay 1m
  ${format.TLS_LOG_RULE} if { req.ssl_hello_type 1 }
  tcp-request content set-var(${format.ROUTE_VARIABLE}) str(api/)
  server task2 unix@${folder}/task.sock
`;
}

/** Starts a task and HAProxy, which send their lines to the lab. */
async function startHaproxy({ folder }: RequestLab): Promise<AsyncDisposable> {
  await using stack = new AsyncDisposableStack();
  const task = stack.use(
    createServer((_, response) => response.writeHead(418, { connection: 'close' }).end()),
  );
  await once(task.listen(join(folder, 'task.sock')), 'listening');
  await writeFile(join(folder, 'haproxy.cfg'), configIn(folder));
  const haproxy = spawn('/usr/sbin/haproxy', ['-db', '-dW', '-f', join(folder, 'haproxy.cfg')], {
    stdio: 'inherit',
  });
  const ended = once(haproxy, 'exit');
  stack.defer(async () => void (haproxy.kill() && (await ended)));
  await waitFor('HAProxy', () => send(folder, 'GET /ready HTTP/1.0\r\n\r\n'));
  return stack.move();
}

function send(folder: string, request: string): Promise<string> {
  const socket = connect(join(folder, 'http.sock'));
  socket.write(request);
  return text(socket);
}

function entryWith(lab: RequestLab, key: string, value: unknown): Promise<Record<string, unknown>> {
  return waitFor(`a line with this ${key}`, async () =>
    (await lab.entries()).find((entry) => entry[key] === value),
  );
}

test('log lines: whatever a client sends stays text in one entry, without the query', async (t) => {
  await using lab = await RequestLab.open(systemClock);
  await using _ = await startHaproxy(lab);
  const path = '/a"b\\n%0a%[src]$HOME';
  const userAgent = 'tab\there "\u009b31m\u202e grüße \\u0041';
  await send(
    lab.folder,
    `PUT ${path}?token=secret HTTP/1.0\r\nHost: a"b, c\r\nUser-Agent: ${userAgent}\r\n\r\n`,
  );
  const expected = {
    path,
    userAgent,
    host: 'a"b, c',
    status: 418,
    service: 'web',
    task: 'task1',
    protocol: 'HTTP/1.0',
  };
  t.like(await entryWith(lab, 'method', 'PUT'), expected);
  await send(lab.folder, `DELETE /${'"'.repeat(7_000)} HTTP/1.0\r\nUser-Agent: ${'ü'.repeat(3_000)}\r\n\r\n`);
  t.like(await entryWith(lab, 'method', 'DELETE'), {
    path: `/${'"'.repeat(1_023)}`,
    userAgent: 'ü'.repeat(128),
  });
  await send(lab.folder, 'no request\t\u0001\r\n\r\n');
  t.like(await entryWith(lab, 'status', 400), { service: '', task: '' });
  for await (const line of lab.lines()) t.regex(line, /^(?!.*secret)[ -~]+\n$/);
});

test('log lines: a connection that is passed through is logged with its server name', async (t) => {
  await using lab = await RequestLab.open(systemClock);
  await using _ = await startHaproxy(lab);
  // The task does not speak TLS, and so ends the connection.
  await once(connectTls({ path: join(lab.folder, 'tls.sock'), servername: 'api.test' }), 'error');
  t.like(await entryWith(lab, 'protocol', 'TLS'), {
    host: 'api.test',
    service: 'api',
    task: 'task2',
    status: 0,
  });
  t.true((await lab.samples()).includes('shoal_http_requests_total{service="api",route="",status="tls"} 1'));
});
