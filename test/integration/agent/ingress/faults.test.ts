import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { haproxyProcesses } from '#agent/core/linux/processes/haproxy.ts';
import { isAlive } from '#agent/core/linux/processes/process.ts';
import { infoNumber } from '#agent/ingress/command-socket.ts';
import { IngressFolder } from '#agent/ingress/folder.ts';
import { LOG_SOCKET, SOCKET_FOLDER } from '#agent/ingress/plan/plan-files.ts';
import { drainHaproxy, removeIngress } from '#agent/ingress/remove.ts';
import { LineSocket } from '#agent/ingress/requests/request-log.ts';
import { systemClock } from '#proto/base/clock.ts';
import { HAPROXY_ID } from '#proto/types/haproxy-user.ts';
import { freePort } from '#test/support/free-port.ts';
import { ProcessLab, REJECTED, selfSigned } from '#test/support/ingress/process-lab.ts';
import { servedRoute } from '#test/support/ingress/served-route.ts';
import { releaseTest } from '#test/support/suite.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

/** Returns the path of a new program that every user can run. */
function script(t: ExecutionContext, body: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-haproxy-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'haproxy'), `#!/bin/sh\n${body}\n`);
  for (const path of [folder, join(folder, 'haproxy')]) chmodSync(path, 0o755);
  return join(folder, 'haproxy');
}

async function answers(lab: ProcessLab, body: string): Promise<void> {
  await waitFor(`an answer of ${body}`, async () => (await lab.ask('web')).body === body);
}

test.serial('no process runs as root, and removal waits for requests and leaves nothing', async (t) => {
  await using lab = await ProcessLab.open();
  const task = await lab.task('a');
  await lab.apply([servedRoute('web', [task])]);
  const processes = haproxyProcesses(lab.place.folder);
  t.is(processes.length, 3, 'the restart loop, the master and the worker');
  for (const { pid } of processes) {
    const status = readFileSync(`/proc/${pid}/status`, 'utf8');
    t.true(status.includes(`Uid:${`\t${HAPROXY_ID}`.repeat(4)}\n`));
    t.regex(status, /CapPrm:\t0+(400)?\n/);
  }
  const slow = lab.ask('web', { path: '/slow' });
  const response = await waitFor('the slow request', () => task.slowRequests[0]);
  await lab.stopDaemon();
  const drained = drainHaproxy(lab.place, systemClock, timeLimit());
  response.end('late');
  t.is((await slow).body, 'late');
  await drained;
  await removeIngress(lab.place, { clock: systemClock });
  t.deepEqual([processes.filter(isAlive), existsSync(lab.place.folder)], [[], false]);
});

test.serial(
  'a new daemon: continues with the worker, and reloads it after an interrupted change or an upgrade',
  async (t) => {
    await using lab = await ProcessLab.open();
    const [a, b] = [await lab.task('a'), await lab.task('b')];
    const certificates = new Map([['web.test', await selfSigned('own')]]);
    await lab.apply([servedRoute('old', [b]), servedRoute('web', [a])], { certificates });
    await lab.stopDaemon();
    await lab.apply([servedRoute('web', [b])], { certificates });
    t.deepEqual(await lab.ask('web'), { status: 200, body: 'b', certificate: 'own' });
    t.deepEqual([(await lab.ask('old')).status, (await lab.status()).reloads], [404, 0]);

    await lab.stopDaemon();
    new IngressFolder(lab.place.folder).removeRecord();
    await lab.apply([servedRoute('web', [a])]);
    t.deepEqual([(await lab.ask('web')).body, (await lab.status()).reloads], ['a', 1]);

    await lab.stopDaemon();
    await lab.reload([servedRoute('web', [b])]);
    t.deepEqual([(await lab.ask('web')).body, (await lab.status()).reloads, lab.warnings], ['b', 2, []]);
  },
);

releaseTest(
  'a killed worker or master: starts again with the last changes while the daemon is away',
  async (t) => {
    await using lab = await ProcessLab.open();
    const [a, b] = [await lab.task('a'), await lab.task('b')];
    await lab.apply([servedRoute('web', [a])]);
    await lab.apply([servedRoute('web', [b])], {
      certificates: new Map([['web.test', await selfSigned('own')]]),
    });
    await lab.stopDaemon();
    const log = join(lab.place.folder, 'haproxy.log');
    writeFileSync(log, Buffer.alloc(1_024 * 1_024));
    for (const victim of ['worker', 'pid'] as const) {
      const before = await lab.status();
      process.kill(before[victim], 'SIGKILL');
      await waitFor('another master', async () => (await lab.status()).pid !== before.pid);
      await waitFor('the end of the old worker', () => haproxyProcesses(lab.place.folder).length === 3);
      t.deepEqual(await lab.ask('web'), { status: 200, body: 'b', certificate: 'own' });
    }
    t.is(readFileSync(log).length, 1_024 * 1_024, 'a full log does not grow');
    await lab.apply([servedRoute('web', [a])]);
    t.is((await lab.ask('web')).body, 'a');
  },
);

releaseTest(
  'killed processes: the daemon starts them again, and its changes reach the new worker',
  async (t) => {
    await using lab = await ProcessLab.open();
    const [a, b] = [await lab.task('a'), await lab.task('b')];
    await lab.apply([servedRoute('web', [a])]);
    const before = await lab.status();
    for (const { pid } of haproxyProcesses(lab.place.folder).filter(({ pid }) => pid !== before.worker))
      process.kill(pid, 'SIGKILL');
    await waitFor('another master', async () => (await lab.status()).pid !== before.pid);
    await answers(lab, 'a');
    process.kill((await lab.status()).worker, 'SIGKILL');
    await lab.apply([servedRoute('web', [b])]);
    await answers(lab, 'b');
    await waitFor('the end of all conditions', () => lab.problems().length === 0);
    t.is((await lab.ask('web')).body, 'b');
  },
);

releaseTest(
  'the program: is reported while it is missing or too old, and replaces a running one',
  async (t) => {
    await using lab = await ProcessLab.open();
    const [a, b] = [await lab.task('a'), await lab.task('b')];
    const real = lab.program;
    lab.program = undefined;
    await lab.apply([servedRoute('web', [a])]);
    t.regex(
      lab.problems().join(),
      /^IngressDown: the program haproxy is missing: install the package haproxy/,
    );
    const old = script(t, 'echo HAProxy version 2.4.24-0ubuntu0.22.04.1');
    lab.program = old;
    await lab.apply([servedRoute('web', [a])]);
    t.regex(lab.problems().join(), /is too old: it has version 2\.4: /);
    lab.program = script(t, '');
    chmodSync(dirname(lab.program), 0o700);
    await lab.apply([servedRoute('web', [a])]);
    t.regex(lab.problems().join(), /cannot run without root: /);
    lab.program = real;
    await answers(lab, 'a');

    lab.program = old;
    await lab.apply([servedRoute('web', [b])]);
    t.is((await lab.ask('web')).body, 'b', 'the running one still follows the tasks');
    const { worker } = await lab.status();
    lab.program = script(t, `exec ${real} "$@"`);
    await lab.apply([servedRoute('web', [b])]);
    t.not((await lab.status()).worker, worker);
    t.deepEqual(lab.problems(), []);
  },
);

releaseTest('a taken port: is reported with its program, while the old port follows the tasks', async (t) => {
  await using lab = await ProcessLab.open();
  const [a, b] = [await lab.task('a'), await lab.task('b')];
  await lab.apply([servedRoute('web', [a])]);
  const settings = { ...lab.settings, httpPort: await freePort() };
  const other = createServer().listen(settings.httpPort, '127.0.0.1').unref();
  await once(other, 'listening');
  await lab.apply([servedRoute('web', [a])], { settings });
  await lab.stopDaemon();
  await lab.apply([servedRoute('web', [b])], { settings });
  t.regex(
    lab.problems().join(),
    new RegExp(`^IngressDown: port ${settings.httpPort} is taken by .+ \\(pid ${process.pid}\\): `),
  );
  t.deepEqual([(await lab.ask('web')).body, (await lab.status()).reloads], ['b', 0]);
  other.close();
  await waitFor('the end of the condition', () => lab.problems().length === 0);
  t.is((await lab.status()).reloads, 1);
});

test.serial('a rejected route: keeps its last form or answers 503, and stops no other', async (t) => {
  await using lab = await ProcessLab.open();
  const [a, b] = [await lab.task('a'), await lab.task('b')];
  await lab.apply([servedRoute('web', [a])]);
  const admin = servedRoute('admin', [a], { host: 'good.test', path: '/admin', ...REJECTED });
  await lab.apply([admin, servedRoute('good', [a]), servedRoute('web', [a], REJECTED)]);
  await waitFor('the conditions', () => lab.problems().length === 2);
  t.regex(
    lab.problems().toSorted().join('\n'),
    /^RouteRejected: route admin: .*nonsense.*\nRouteRejected: route web: /,
  );
  await lab.apply([admin, servedRoute('good', [a]), servedRoute('web', [b], REJECTED)]);
  t.deepEqual([(await lab.ask('good')).body, (await lab.ask('web')).body], ['a', 'b']);
  t.is((await lab.ask('good', { path: '/admin' })).status, 503);

  await lab.stopDaemon();
  await lab.apply([admin, servedRoute('good', [a]), servedRoute('web', [b], REJECTED)]);
  await waitFor('the end of the last form', async () => (await lab.ask('web')).status === 503);
  t.is((await lab.ask('good')).body, 'a');

  await lab.apply([
    servedRoute('admin', [b], { host: 'good.test', path: '/admin' }),
    servedRoute('good', [a]),
  ]);
  await waitFor('the end of the conditions', () => lab.problems().length === 0);
  t.is((await lab.ask('good', { path: '/admin' })).body, 'b');
});

releaseTest(
  'a certificate with another key: leaves the old one and all others in use, also in a reload',
  async (t) => {
    await using lab = await ProcessLab.open();
    const task = await lab.task('a');
    const routes = ['bad', 'good', 'web'].map((name) => servedRoute(name, [task]));
    const [old, good] = [await selfSigned('old'), await selfSigned('good')];
    const bad = `${old.split('\n\n')[0]}\n${good.split('\n\n')[1]}`;
    const served = (): Promise<string[]> =>
      Promise.all(['bad', 'good', 'web'].map(async (name) => (await lab.ask(name)).certificate));
    await lab.apply(routes, { certificates: new Map([['web.test', old]]) });
    const certificates = new Map([
      ['bad.test', bad],
      ['web.test', bad],
      ['good.test', good],
    ]);
    await lab.apply(routes, { certificates });
    await waitFor('the good certificate', async () => (await served()).join() === 'default,good,old');
    await waitFor('the conditions', () => lab.problems().length === 2);
    t.regex(
      lab.problems().join('\n'),
      /^RouteRejected: certificate of bad\.test: .*\nRouteRejected: certificate of web\.test: /,
    );

    lab.release++;
    await lab.apply(routes, { certificates });
    t.deepEqual(
      [await served(), lab.problems().length, (await lab.status()).reloads],
      [['default', 'good', 'old'], 2, 1],
    );
    await lab.apply(routes, { certificates: new Map([['bad.test', good]]) });
    await waitFor('the end of the conditions', () => lab.problems().length === 0);
    await waitFor(
      'the corrected certificate',
      async () => (await served()).join() === 'good,default,default',
    );
  },
);

test.serial(
  'a reload that fails after its check: leaves the worker, its files and the changes of tasks',
  async (t) => {
    await using lab = await ProcessLab.open();
    const [a, b] = [await lab.task('a'), await lab.task('b')];
    await lab.apply([servedRoute('web', [a])]);
    const before = await lab.status();
    // The check creates no sockets.
    lab.moreConfig = 'frontend late\n  bind unix@missing/folder.sock';
    await lab.apply([servedRoute('web', [b])]);
    t.regex(lab.problems().join(), /^IngressDown: haproxy cannot reload: .*missing\/folder/);
    t.deepEqual([(await lab.ask('web')).body, (await lab.status()).worker], ['b', before.worker]);

    await lab.stopDaemon();
    process.kill((await lab.status()).worker, 'SIGKILL');
    await waitFor('another master', async () => (await lab.status()).pid !== before.pid);
    await answers(lab, 'b');
  },
);

releaseTest(
  'log lines: HAProxy pauses between attempts while the daemon is away, and finds it again',
  async (t) => {
    await using lab = await ProcessLab.open();
    const routes = [servedRoute('web', [await lab.task('a')])];
    const listen = async (): Promise<LineSocket> => {
      const lines: string[] = [];
      const socket = await LineSocket.listen(join(lab.place.folder, LOG_SOCKET), (some) =>
        lines.push(...some),
      );
      t.teardown(() => socket[Symbol.asyncDispose]());
      await waitFor('the connection', () => socket.isConnected);
      await lab.ask('web');
      await waitFor('the line', () => lines.some((line) => line.startsWith('request')));
      return socket;
    };
    await lab.apply(routes);
    await (await listen())[Symbol.asyncDispose]();
    const { worker } = await lab.status();
    const info = await waitFor('further attempts', async () => {
      const text = await lab.master.askWorker(worker, 'show info');
      return infoNumber(text, 'Uptime_sec') >= 2 ? text : undefined;
    });
    t.true(infoNumber(info, 'CumReq') < 200 * infoNumber(info, 'Uptime_sec'), info);

    await listen();
  },
);

test.serial(
  'the relay of log lines: keeps no old worker running, and leaves no sockets behind',
  async (t) => {
    await using lab = await ProcessLab.open();
    const routes = [servedRoute('web', [await lab.task('a')])];
    await lab.apply(routes);
    await using socket = await LineSocket.listen(join(lab.place.folder, LOG_SOCKET), () => undefined);
    await waitFor('the connection', () => socket.isConnected);
    await lab.reload(routes);
    await waitFor('the end of the old worker', async () => (await lab.status()).oldWorkers.length === 0);
    lab.moreConfig = 'frontend late\n  bind unix@missing/folder.sock';
    await lab.apply(routes);
    const sockets = readdirSync(join(lab.place.folder, SOCKET_FOLDER));
    t.is(sockets.filter((name) => name.startsWith('log-')).length, 1);
  },
);

test.serial('a check that fails: is repeated only after a pause', async (t) => {
  await using lab = await ProcessLab.open();
  const routes = [servedRoute('web', [await lab.task('a')])];
  lab.moreConfig = 'nonsense';
  await lab.apply(routes);
  t.regex(lab.problems().join(), /rejects its configuration: .*nonsense/);
  // The clock goes back, so the pause does not end.
  lab.skippedMs = -3_600_000;
  lab.moreConfig = 'rubbish';
  await lab.apply(routes);
  await lab.apply(routes);
  t.regex(lab.problems().join(), /nonsense/);
  lab.skippedMs = 3_600_000;
  await lab.apply(routes);
  t.regex(lab.problems().join(), /rubbish/);
});
