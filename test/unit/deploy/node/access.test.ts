import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import { nodeRoutes } from '#deploy/node/api.ts';
import { operatorRoutes } from '#manager/api/operator.ts';
import { clusterRoutes, leaderRoutes } from '#manager/features/routes.ts';
import { repositoryRoutes } from '#manager/volumes/backups/routes.ts';
import { nullLog } from '#proto/base/log.ts';
import { type AccessCheck, mayTake } from '#proto/http/access.ts';
import { route } from '#proto/http/router.ts';
import { serveApi } from '#proto/http/server.ts';
import { json } from '#proto/http/types.ts';
import { callerOf, recordingCheck } from '#test/support/routes.ts';

/** Stands for all modules: refused requests reach none of them. */
const unused: never = new Proxy(() => undefined, { get: () => unused, apply: () => unused }) as never;

const whoAmI = route('GET /me', 'ping', ({ caller, forwardedBy }) =>
  json({ caller: caller.name, forwardedBy }),
);
const withoutManager = Object.create(unused, { swarm: { value: { buildRelay: () => undefined } } }) as never;
const routes = [...nodeRoutes(withoutManager), whoAmI];
const swarmRoutes = [...clusterRoutes(unused), ...repositoryRoutes(unused), ...operatorRoutes(unused)];

/** Sends a request to a daemon's routes on a socket whose caller is `ann`. Returns the whole response. */
async function send(
  t: ExecutionContext,
  permits: AccessCheck,
  line: string,
  headers: string,
): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-test-access-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'api.sock');
  const api = { routes, lazyRoutes: () => Promise.resolve(swarmRoutes), permits };
  await using _server = await serveApi(
    { ...api, listen: [{ kind: 'unix', path }], caller: callerOf('ann') },
    { log: nullLog },
  );
  const socket = connect({ path, signal: AbortSignal.timeout(30_000) });
  socket.write(`${line} HTTP/1.1\r\nHost: x\r\n${headers}\r\n\r\n`);
  return await text(socket);
}

const PLAIN = 'Connection: close';
const upgradeTo = (protocol: string): string => `Connection: Upgrade\r\nUpgrade: ${protocol}`;

for (const [entry, line, headers, action] of [
  ['route of the node', 'POST /v1.44/containers/create', PLAIN, 'engine'],
  ['route of the cluster', 'POST /services/create', PLAIN, 'deploy'],
  ['join tokens', 'GET /swarm', PLAIN, 'administer'],
  ['backup', 'POST /shoal/backup', PLAIN, 'administer'],
  ['raw stream', 'POST /exec/1/start', upgradeTo('tcp'), 'exec'],
  ['WebSocket attach', 'GET /v1.44/containers/web/attach/ws', upgradeTo('websocket'), 'exec'],
  ['BuildKit calls', 'POST /grpc', upgradeTo('h2c'), 'build'],
  ['BuildKit session', 'POST /v1.44/session', upgradeTo('h2c'), 'build'],
] as const)
  test(`${entry}: the check sees the listener's caller and "${action}", and can refuse`, async (t) => {
    const { permits, asked } = recordingCheck();
    const response = await send(t, permits, line, headers);
    t.regex(response, /^HTTP\/1\.1 403 /);
    t.true(response.includes(`needs the right \\"${action}\\", which ann lacks`));
    t.deepEqual(asked, [`ann ${action}`]);
  });

test("headers and query of a client change neither the caller nor the request's origin", async (t) => {
  const names = ['caller', 'Shoal-Caller', 'Shoal-Forwarded', 'forwardedBy', 'Authorization'];
  const headers = [PLAIN, ...names.map((name) => `${name}: administrator`)].join('\r\n');
  const response = await send(t, () => true, 'GET /me?caller=administrator&forwardedBy=m1', headers);
  t.true(response.endsWith('\r\n\r\n{"caller":"ann"}\n'), response);
});

test("a daemon's check refuses a caller without a role", async (t) => {
  t.regex(await send(t, mayTake, 'GET /me', PLAIN), /^HTTP\/1\.1 403 /);
});

test('route for an upgrade: a request for no or another protocol is told which one it needs', async (t) => {
  for (const headers of [PLAIN, upgradeTo('websocket')])
    t.regex(await send(t, () => true, 'POST /grpc', headers), /^HTTP\/1\.1 400 [\s\S]*Upgrade: h2c/);
});

test('actions that only read belong to no route that changes something', (t) => {
  const changing = [...routes, ...swarmRoutes, ...leaderRoutes(unused)].filter(
    ({ line, action }) => ['ping', 'view', 'logs'].includes(action) && !/^(GET|HEAD) /.test(line),
  );
  t.deepEqual(
    changing.map(({ line }) => line),
    ['POST /containers/{id}/wait'],
  );
});
