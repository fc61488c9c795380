import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { json } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import { consoleUrl } from '#deploy/cli/access/browser.ts';
import { unauthenticated } from '#proto/http/access.ts';
import { hostAndPort } from '#proto/http/hosts.ts';
import { busyboxContext } from '../../support/busybox-image.ts';
import { type Access, enableAccess, type Laptop } from '../../support/e2e/access.ts';
import { type E2eCluster, withCluster } from '../../support/e2e/e2e-cluster.ts';
import { selfSignedFiles } from '../../support/self-signed.ts';
import { waitFor } from '../../support/wait-for.ts';

const PASSWORD = 'correct horse battery';
const BY_PASSWORD = ['--user', 'admin', '--password-stdin'];
const COMPOSE = `name: shop
services:
  web:
    build: .
    image: shop-web
    command: [sleep, '600']
    stop_signal: SIGKILL
`;

test.serial('from a laptop: invitation, the real clients, password, token, public certificate', async (t) => {
  await withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
    t.regex(await cluster.shoal('m1', ['access', 'status']), /is off/);
    const printed = await cluster.shoal('m1', ['access', 'enable']);
    using access = await enableAccess(cluster);
    t.regex(printed, /^ +shoal login [\d.]+ --invitation shoal_invitation_\w+$/m);
    t.regex(printed, /^ +https:\/\/[\d.]+:2443\/#invitation=shoal_invitation_\w+$/m);
    const laptop = access.laptop();
    const invitation = await cluster.shoal('m1', ['user', 'invite', '-q', 'admin']);
    const login = ['login', access.address(), '--invitation', invitation, '--password-stdin'];
    t.regex(await laptop.shoal(login, { input: `${PASSWORD}\n` }), /^Logged in as admin /);
    await useClients(t, cluster, laptop);
    await useConsoleLink(t, access, laptop);
    await logOutAndIn(t, access, laptop);
    await useToken(t, access, laptop);
    await usePublicCertificate(t, cluster, access);
  });
});

async function useConsoleLink(t: ExecutionContext, access: Access, laptop: Laptop): Promise<void> {
  const { origin, hash } = new URL(await laptop.shoal(['console']));
  t.is(origin, new URL(consoleUrl(access.address())).origin);
  const body = { Link: hash.replace('#code=', '') };
  const reply = await access.client().open('POST', '/shoal/access/session', { body, headers: { origin } });
  t.like(await json(reply), { Name: 'admin', Administrator: true });
  t.like(reply.headers, { 'x-content-type-options': 'nosniff', 'cache-control': 'no-store' });
  t.regex(String(reply.headers['content-security-policy']), /^sandbox; default-src 'none'/);
}

async function useClients(t: ExecutionContext, cluster: E2eCluster, laptop: Laptop): Promise<void> {
  const cwd = busyboxContext(join(cluster.folder, 'shop'));
  writeFileSync(join(cwd, 'compose.yaml'), COMPOSE);
  await laptop.docker(['buildx', 'build', '-t', 'shop-web', '.'], { cwd });
  await laptop.docker(['compose', 'up', '-d'], { cwd });
  t.is(
    await laptop.docker(['exec', '-i', 'shop-web-1', 'cat'], { input: 'there and back' }),
    'there and back',
  );
  await laptop.docker(['compose', 'down'], { cwd });
  await laptop.shoal(['deploy'], { cwd });
  t.is(await laptop.docker(['service', 'ls', '--format', '{{.Name}} {{.Replicas}}']), 'shop_web 1/1');
}

async function logOutAndIn(t: ExecutionContext, access: Access, laptop: Laptop): Promise<void> {
  const login = ['login', access.address(), ...BY_PASSWORD];
  await laptop.shoal(['logout']);
  t.is(await laptop.docker(['context', 'ls', '-q']), 'default');
  const [other, input] = [access.laptop(), PASSWORD];
  t.regex((await other.tryShoal(login, { input })).err, /cannot verify .* by a public certificate/);
  t.regex(
    (await other.tryShoal([...login, '--fingerprint', 'a'.repeat(64)], { input })).err,
    /nothing was sent/,
  );
  // This laptop has kept the fingerprint.
  await laptop.shoal(login, { input });
  t.is((await laptop.shoal(['credential', 'ls'])).match(/ certificate /g)?.length, 1);
}

async function useToken(t: ExecutionContext, access: Access, laptop: Laptop): Promise<void> {
  const SHOAL_TOKEN = await laptop.shoal(['token', 'create', 'ci', '--role', 'viewer', '--project', '*']);
  const job = access.laptop();
  t.regex(
    await job.shoal(['login', access.address()], { env: { SHOAL_TOKEN } }),
    /token:ci .* viewer in all projects/,
  );
  t.is(await job.docker(['service', 'ls', '--format', '{{.Name}}']), 'shop_web');
  await laptop.shoal(['token', 'rm', 'ci']);
  t.true((await job.tryDocker(['service', 'ls'])).err.includes(unauthenticated().message));
}

async function usePublicCertificate(t: ExecutionContext, cluster: E2eCluster, access: Access): Promise<void> {
  const { certificate, key } = selfSignedFiles(join(cluster.folder, 'public'), 'DNS:localhost');
  await cluster.shoal(
    'm1',
    ['secret', 'create', 'tls', '-'],
    readFileSync(certificate, 'utf8') + readFileSync(key, 'utf8'),
  );
  await cluster.shoal('m1', ['access', 'enable', '--host', 'localhost', '--certificate-secret', 'tls']);
  await waitFor('the certificate is valid', async () =>
    (await cluster.get<{ State: string }[]>('m1', '/shoal/certificates')).some(
      ({ State }) => State === 'valid',
    ),
  );
  // The one name that needs no name server leads to the manager through a tunnel.
  const tunnel = createServer((near) =>
    pipeline(near, connect(hostAndPort(access.address())), near, () => undefined),
  );
  t.teardown(() => tunnel.close());
  await once(tunnel.listen(0, '127.0.0.1'), 'listening');
  const login = ['login', `localhost:${(tunnel.address() as AddressInfo).port}`, ...BY_PASSWORD];
  const [laptop, opts] = [access.laptop(), { input: PASSWORD, env: { NODE_EXTRA_CA_CERTS: certificate } }];
  await laptop.shoal(login, opts);
  // The second login verifies the cluster by the fingerprint that the first has kept.
  await laptop.shoal(login, opts);
  t.is(await laptop.docker(['node', 'ls', '--format', '{{.Hostname}}']), 'm1');
}
