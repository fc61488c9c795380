import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer, text } from 'node:stream/consumers';
import test from 'ava';
import { socketManagers } from '#agent/task-api/managers.ts';
import { TaskSocket } from '#agent/task-api/socket.ts';
import { taskAccessService, taskRelayService } from '#manager/access/tasks/services.ts';
import { systemClock } from '#proto/base/clock.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { nullLog } from '#proto/base/log.ts';
import { mayTake } from '#proto/http/access.ts';
import type { Api } from '#proto/http/dispatch.ts';
import { route } from '#proto/http/router.ts';
import { type ApiRequest, json, streamReply } from '#proto/http/types.ts';
import { openDialer } from '#proto/rpc/client.ts';
import { listenRpc } from '#proto/rpc/server.ts';
import { TaskState } from '#proto/types/states.ts';
import { testCa } from '#test/support/certificates.ts';
import { placeTask, taskStatusIs } from '#test/support/store-changes.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { ApiLab, node, web } from '../../manager/api/lab.ts';

/** Returns the API of the worker or the manager. `open` holds the streams that it serves. */
function apiOf(place: 'worker' | 'manager', open: Set<AbortSignal>): Promise<Api> {
  const tell = ({ caller }: ApiRequest) => json(`${place} ${caller.name}`);
  async function* follow({ signal }: ApiRequest): AsyncGenerator<string> {
    open.add(signal);
    yield 'first';
    if (!signal.aborted) await once(signal, 'abort');
    open.delete(signal);
  }
  const ofCluster = [
    route('GET /services', 'view', tell),
    route('GET /services/{id}/logs', 'logs', (asked) => streamReply('text/plain', follow(asked))),
    route('POST /echo', 'deploy', async ({ body }) => json((await buffer(body)).toString())),
    route('POST /login', 'login', tell),
    route('GET /swarm', 'administer', tell),
  ];
  const routes = [
    route('GET /info', 'ping', tell),
    route('GET /networks', 'view', tell),
    route('POST /build', 'build', tell),
    route('GET /events', 'view', (asked) => streamReply('text/plain', follow(asked))),
  ];
  return Promise.resolve({ routes, lazyRoutes: () => Promise.resolve(ofCluster), permits: mayTake });
}

/** A worker with the socket of a deployer's task, and a manager behind TLS. `taskNode`: where the managers have put the task. */
async function openSocket(taskNode?: string) {
  await using stack = new AsyncDisposableStack();
  const ca = await testCa();
  const [manager, worker] = [await ca.node('manager'), await ca.node('worker')];
  const lab = stack.use(await ApiLab.open());
  await lab.write(node(worker.nodeId), node('other'));
  const service = await lab.create(web({ Labels: { 'shoal.api': 'deployer' } }));
  const taskId = await placeTask(lab.opened, { service, slot: 1, node: taskNode ?? worker.nodeId });
  const shared = { clock: systemClock, log: nullLog };
  const listen = { host: '127.0.0.1', port: 0, stopGraceMs: 100 };
  const server = stack.use(await listenRpc(listen, { ...shared, identity: manager.identity }));
  const open = new Set<AbortSignal>();
  server.add('TaskAccess', 'node', taskAccessService(lab.modules));
  server.add('ApiRelay', 'node', taskRelayService(lab.modules, apiOf('manager', open)));
  const dialer = stack.use(openDialer({}, { ...shared, identity: worker.identity }));
  const managers = socketManagers({ dialer, manager: () => `127.0.0.1:${server.port}` });
  const folder = stack.adopt(mkdtempSync(join(tmpdir(), 'shoal-test-socket-')), (path) =>
    rmSync(path, { recursive: true }),
  );
  const modules = { managers, wholeApi: apiOf('worker', open), log: nullLog };
  stack.use(await TaskSocket.open({ taskId, folder }, modules));
  const send = async (line: string, body?: string): Promise<IncomingMessage> => {
    const [method, path] = line.split(' ');
    const sent = request({ socketPath: join(folder, 'docker.sock'), method, path }).end(body);
    return ((await once(sent, 'response')) as [IncomingMessage])[0].on('error', () => undefined);
  };
  const ask = async (line: string, body?: string): Promise<string> => {
    const response = await send(line, body);
    return `${response.statusCode} ${(await text(response)).trim()}`;
  };
  const running = stack.move();
  const parts = { lab, server, managers, taskId, open, send, ask };
  return { ...parts, [Symbol.asyncDispose]: () => running.disposeAsync() };
}

test('the node answers for itself and a manager for the cluster, both with the task as the caller', async (t) => {
  await using socket = await openSocket();
  t.is(await socket.ask('GET /v1.44/info'), '200 "worker service:web"');
  t.is(await socket.ask('GET /v1.44/services?status=1'), '200 "manager service:web"');
  t.is(await socket.ask('GET /networks'), '200 "manager service:web"');
  t.regex(await socket.ask('GET /swarm'), /^403 /);
  t.regex(await socket.ask('POST /login'), /^403 /);
  t.regex(await socket.ask('POST /build'), /^501 .*not supported on the socket of a task/);
  t.regex(await socket.ask('GET /v9.0/services'), /^400 .*too new/);
  t.regex(await socket.ask('GET /nothing'), /^404 /);
});

test('a request and a reply may be larger than a message between nodes', async (t) => {
  await using socket = await openSocket();
  const body = 'x'.repeat(LIMITS.grpcMessageBytesMax + 1);
  t.true((await socket.ask('POST /echo', body)) === `200 "${body}"`);
});

test('a node gets nothing for a task of another node', async (t) => {
  await using socket = await openSocket('other');
  const { managers, taskId } = socket;
  t.regex(await socket.ask('GET /info'), /^403 .*has no rights/);
  await t.throwsAsync(text(await managers.connect(taskId)), { code: 'FORBIDDEN' });
  const claimed = {
    name: '',
    credential: taskId,
    address: '',
    rights: { isAdministrator: true, grants: [] },
  };
  await t.throwsAsync(managers.projectsOf(claimed, 'service name', ['web']), { code: 'FORBIDDEN' });
  await t.throwsAsync(managers.checkEntry(claimed, taskId), { code: 'FORBIDDEN' });
});

test('when a task loses its rights, its streams end on the node and on the manager', async (t) => {
  await using socket = await openSocket();
  const responses = [await socket.send('GET /events'), await socket.send('GET /services/web/logs')];
  const relayed = (await socket.managers.connect(socket.taskId)).resume();
  relayed.write('GET /events HTTP/1.1\r\nHost: x\r\n\r\n');
  await waitFor('all streams are open', () => socket.open.size === 3);
  await socket.lab.write(taskStatusIs(socket.taskId, TaskState.Failed));
  await waitFor('all streams have ended', () => socket.open.size === 0);
  for (const response of responses) await t.throwsAsync(text(response));
  t.regex(await socket.ask('GET /services'), /^403 /);
});

test('relayed requests are limited, and end on the manager when their client leaves', async (t) => {
  await using socket = await openSocket();
  const responses = await Promise.all(
    Array.from({ length: 64 }, () => socket.send('GET /services/web/logs')),
  );
  t.regex(await socket.ask('GET /services'), /^429 .*at most 64/);
  for (const response of responses) response.destroy();
  await waitFor('all streams have ended', () => socket.open.size === 0);
  t.regex(await socket.ask('GET /services'), /^200 /);
});

test('without a manager, streams end and requests fail until one is back', async (t) => {
  await using socket = await openSocket();
  const events = await socket.send('GET /events');
  socket.server.remove('TaskAccess');
  await t.throwsAsync(text(events));
  t.regex(await socket.ask('GET /info'), /^503 /);
  socket.server.add('TaskAccess', 'node', taskAccessService(socket.lab.modules));
  t.regex(await socket.ask('GET /info'), /^200 /);
});
