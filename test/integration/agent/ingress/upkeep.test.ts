import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, copyFileSync, mkdtempDisposableSync, renameSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import test from 'ava';
import { leaveLoadBalancers } from '#agent/ingress/shutdown.ts';
import { systemClock } from '#proto/base/clock.ts';
import { ProcessLab, selfSigned } from '#test/support/ingress/process-lab.ts';
import { servedRoute } from '#test/support/ingress/served-route.ts';
import { SteadyRequests } from '#test/support/ingress/steady-requests.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

/* What the daemon does for a running HAProxy, apart from changes of routes. */

test('streams: those of the last task end, also in an old worker, but only after its other requests', async (t) => {
  await using lab = await ProcessLab.open();
  const task = await lab.task('only');
  const other = servedRoute('other', [await lab.task('other')]);
  await lab.apply([other, servedRoute('web', [task])]);
  const sockets = [await lab.webSocket('web')];
  await lab.reload([other, servedRoute('web', [task])]);
  sockets.push(await lab.webSocket('web'));
  const [kept, slow] = [await lab.webSocket('other'), lab.ask('web', { path: '/slow' })];
  const [inOldWorker, inNewWorker] = sockets.map((socket) => once(socket, 'close', { signal: timeLimit() }));
  await waitFor('the slow request', () => task.slowRequests.length === 1);
  await lab.apply([other, servedRoute('web', [])]);
  await inOldWorker;
  task.slowRequests[0]?.end('done');
  t.like(await slow, { status: 200, body: 'done' });
  await inNewWorker;
  kept.send('still open');
  t.is(`${(await once(kept, 'message'))[0]}`, 'still open');
});

test('shutdown: it waits until a load balancer has seen the health address fail, until the next daemon', async (t) => {
  await using lab = await ProcessLab.open();
  const routes = [servedRoute('web', [await lab.task('a')])];
  await lab.apply(routes);
  const health = async (): Promise<number> => (await lab.ask('any', { path: '/.shoal/health' })).status;
  t.is(await health(), 200);
  let hasLeft = false;
  const left = leaveLoadBalancers(lab.place, systemClock).then(() => (hasLeft = true));
  await waitFor('the first failure', async () => (await health()) === 503);
  t.deepEqual([await health(), (await lab.ask('web')).status, hasLeft], [503, 200, false]);
  t.is(await health(), 503);
  await left;
  await lab.stopDaemon();
  await lab.apply(routes);
  t.is(await health(), 200);
});

test('a new OpenSSL is loaded without a failed request', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-library-'));
  await using lab = await ProcessLab.open();
  const [library = ''] =
    /\/\S+libssl\S+/.exec(execFileSync('ldd', ['/usr/sbin/haproxy'], { encoding: 'utf8' })) ?? [];
  const install = (): void => {
    copyFileSync(library, join(folder.path, 'new'));
    renameSync(join(folder.path, 'new'), join(folder.path, basename(library)));
  };
  install();
  chmodSync(folder.path, 0o755);
  lab.program = join(folder.path, 'haproxy');
  writeFileSync(lab.program, `#!/bin/sh\nLD_LIBRARY_PATH=${folder.path} exec /usr/sbin/haproxy "$@"\n`, {
    mode: 0o755,
  });
  await lab.apply([servedRoute('web', [await lab.task('a')])]);
  await using load = new SteadyRequests(lab, 'web');
  await load.more(10);
  install();
  await waitFor('a reload', async () => (await lab.status()).reloads > 0);
  await load.more(10);
  await lab.apply([servedRoute('web', [await lab.task('b')])]);
  t.deepEqual([load.failures, lab.problems(), (await lab.status()).reloads], [[], [], 1]);
});

test('certificates: a host gets its own with an RSA key, also below a wildcard', async (t) => {
  await using lab = await ProcessLab.open();
  const args = ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-keyout', '-', '-subj', '/CN=bought'];
  const own = ['pay.apps.test', execFileSync('openssl', args, { encoding: 'utf8', stdio: 'pipe' })] as const;
  const wildcard = ['*.apps.test', await selfSigned('wildcard')] as const;
  const routes = [servedRoute('web', [await lab.task('a')], { host: '*.apps.test' })];
  for (const [certificates, served] of [
    [[wildcard], 'wildcard'],
    [[wildcard, own], 'bought'],
    [[own], 'bought'],
    [[wildcard, own], 'bought'],
    [[wildcard], 'wildcard'],
  ] as const) {
    await lab.apply(routes, { certificates: new Map<string, string>(certificates) });
    t.is((await lab.ask('pay.apps')).certificate, served);
  }
  t.is((await lab.ask('other.apps')).certificate, 'wildcard');
});
