import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { EngineClient } from '#deploy/cli/engine-client.ts';
import { ownCallerOf } from '#deploy/node/audit/own-callers.ts';
import { nullLog } from '#proto/base/log.ts';
import { ADMINISTRATOR, mayTake } from '#proto/http/access.ts';
import { route } from '#proto/http/router.ts';
import { serveApi } from '#proto/http/server.ts';
import { json } from '#proto/http/types.ts';
import { selfSignedPem } from '#test/support/self-signed.ts';

test('own listeners: the caller is an administrator, named by its Unix user or its verified certificate', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-test-callers-'));
  const tls = selfSignedPem('/O=team/CN=deploy-job');
  const tcp = { kind: 'tcp', host: '127.0.0.1', port: 0 } as const;
  const listen = [{ kind: 'unix', path: join(folder.path, 'api.sock') }, tcp, { ...tcp, tls }] as const;
  const routes = [route('GET /me', 'administer', ({ caller }) => json(caller))];
  await using server = await serveApi(
    { listen, routes, permits: mayTake, caller: ownCallerOf },
    { log: nullLog },
  );
  const [socket, plain, verified] = server.addresses;
  const clients = [
    new EngineClient(`unix://${socket}`),
    new EngineClient(`tcp://${plain}`),
    new EngineClient(`tcp://${verified}`, undefined, { ...tls, rejectUnauthorized: true }),
  ];
  t.deepEqual(await Promise.all(clients.map((client) => client.call('GET', '/me'))), [
    { ...ADMINISTRATOR, name: `unix:${userInfo().username}` },
    { ...ADMINISTRATOR, name: 'tcp:unverified', address: '127.0.0.1' },
    { ...ADMINISTRATOR, name: 'cert:deploy-job', address: '127.0.0.1' },
  ]);
});
