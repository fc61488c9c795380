import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync, readFileSync } from 'node:fs';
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

/** Returns a self-signed certificate for 127.0.0.1, which serves as that of server, client and authority. */
function selfSigned(folder: string): { readonly cert: string; readonly key: string; readonly ca: string } {
  const [certFile, keyFile] = [join(folder, 'cert'), join(folder, 'key')];
  const kind = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2'.split(' ');
  const names = ['-subj', '/O=team/CN=deploy-job', '-addext', 'subjectAltName=IP:127.0.0.1'];
  execFileSync('openssl', [...kind, ...names, '-keyout', keyFile, '-out', certFile], { stdio: 'pipe' });
  const cert = readFileSync(certFile, 'utf8');
  return { cert, ca: cert, key: readFileSync(keyFile, 'utf8') };
}

test('own listeners: the caller is an administrator, named by its Unix user or its verified certificate', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-test-callers-'));
  const tls = selfSigned(folder.path);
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
