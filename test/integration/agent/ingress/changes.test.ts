import { once } from 'node:events';
import { connect } from 'node:http2';
import { Agent } from 'node:https';
import type { Socket } from 'node:net';
import { Duplex, PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import test from 'ava';
import { MAPS } from '#agent/ingress/plan/config/names.ts';
import { planPath } from '#agent/ingress/plan/plan-files.ts';
import { ProcessLab, selfSigned } from '#test/support/ingress/process-lab.ts';
import { servedRoute } from '#test/support/ingress/served-route.ts';
import { SteadyRequests } from '#test/support/ingress/steady-requests.ts';
import { releaseTest } from '#test/support/suite.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

test.serial('tasks: are replaced under load without a reload or a failed request', async (t) => {
  await using lab = await ProcessLab.open();
  let task = await lab.task('t0');
  await lab.apply([servedRoute('web', [task])]);
  await using load = new SteadyRequests(lab, 'web');
  for (let round = 1; round <= 5; round++) {
    const old = task;
    task = await lab.task(`t${round}`);
    await load.more(10);
    await lab.apply([servedRoute('web', [task])]);
    t.is((await lab.ask('web')).body, `t${round}`);
    await waitFor('the end of the old task’s connections', () => old.connections.size === 0);
    old.stop();
  }
  t.deepEqual([load.failures, lab.problems(), lab.warnings, (await lab.status()).reloads], [[], [], [], 0]);
});

test.serial('a task that is added without a reload: its connections are used again', async (t) => {
  await using lab = await ProcessLab.open();
  await lab.apply([servedRoute('web', [await lab.task('first')])]);
  const added = await lab.task('added');
  await lab.apply([servedRoute('web', [added])]);
  const [used, agent] = [new Set<Socket | null>(), new Agent({ keepAlive: true })];
  t.teardown(() => agent.destroy());
  await waitFor('a reused connection', async () => {
    const answer = lab.ask('web', { path: '/slow', agent, method: 'GET' });
    const response = await waitFor('the request', () => added.slowRequests.shift());
    const isReused = used.size === used.add(response.socket).size;
    response.end();
    await answer;
    return isReused;
  });
  t.deepEqual([lab.warnings, (await lab.status()).reloads], [[], 0]);
});

releaseTest(
  'a leaving task: finishes its request, loses its connection, may return, and is deleted later',
  async (t) => {
    await using lab = await ProcessLab.open();
    const [a, b] = [await lab.task('a'), await lab.task('b')];
    await lab.apply([servedRoute('web', [a])]);
    await lab.apply([servedRoute('web', [b])]);
    const agent = new Agent({ keepAlive: true });
    t.teardown(() => agent.destroy());
    const slow = lab.ask('web', { path: '/slow', agent });
    const response = await waitFor('the slow request', () => b.slowRequests[0]);
    await lab.apply([servedRoute('web', [a])]);
    t.deepEqual([...((await lab.daemon.haproxy.openRequests()) ?? [])], [['web', 1]]);
    response.end('late');
    t.is((await slow).body, 'late');
    await waitFor('the end of the connection', () => b.connections.size === 0);
    await lab.apply([servedRoute('web', [b])]);
    t.is((await lab.ask('web')).body, 'b');

    const { worker } = await lab.status();
    const servers = async (): Promise<number> =>
      (await lab.master.askWorker(worker, 'show servers conn')).split('\n').length;
    const before = await servers();
    await lab.apply([servedRoute('web', [a])]);
    lab.skippedMs += 3_600_000;
    await waitFor('the deletion of the server', async () => (await servers()) < before);
    t.deepEqual(lab.warnings, []);
  },
);

test.serial('routes: are added and removed without a reload', async (t) => {
  await using lab = await ProcessLab.open();
  const [a, b] = [await lab.task('a'), await lab.task('b')];
  await lab.apply([servedRoute('one', [a])]);
  await lab.apply([servedRoute('one', [a]), servedRoute('two', [b])]);
  t.is((await lab.ask('two')).body, 'b');
  await lab.apply([servedRoute('two', [b])]);
  t.is((await lab.ask('one')).status, 404);
  t.deepEqual([lab.warnings, (await lab.status()).reloads], [[], 0]);
});

test.serial(
  'certificates: get new keys without a reload or a failed handshake, and survive a reload',
  async (t) => {
    await using lab = await ProcessLab.open();
    const routes = [servedRoute('web', [await lab.task('a')])];
    await lab.apply(routes);
    await using load = new SteadyRequests(lab, 'web');
    const serve = async (name: string): Promise<void> => {
      await lab.apply(routes, { certificates: new Map([['web.test', await selfSigned(name)]]) });
      await waitFor(`the certificate ${name}`, async () => (await lab.ask('web')).certificate === name);
    };
    for (const name of ['first', 'second', 'third']) await serve(name);
    await lab.apply(routes, { defaultCertificate: await selfSigned('other') });
    await waitFor('the new default certificate', async () => (await lab.ask('web')).certificate === 'other');
    await serve('again');
    t.is((await lab.status()).reloads, 0);
    lab.release++;
    await serve('reloaded');
    t.deepEqual([load.failures, lab.problems(), lab.warnings], [[], [], []]);
  },
);

test.serial('values of maps: stay text in commands', async (t) => {
  await using lab = await ProcessLab.open();
  const tasks = [await lab.task('a'), { ...(await lab.task('b')), isCanary: true }];
  await lab.apply([servedRoute('web', tasks)]);
  const { worker } = await lab.status();
  for (const value of ['x;help', 'a\\;b\\', '"#<<']) {
    await lab.apply([{ ...servedRoute('web', tasks), canary: { header: { name: 'x-canary', value } } }]);
    const entries = await lab.master.askWorker(worker, `show map ${planPath(MAPS.canaries)}`);
    t.true(entries.includes(` web/ x-canary ${value} b\n`), entries);
  }
  t.deepEqual(lab.warnings, []);
});

test.serial('reloads: lose no request, and keep a WebSocket', async (t) => {
  await using lab = await ProcessLab.open();
  const routes = [servedRoute('web', [await lab.task('a')])];
  await lab.apply(routes);
  const socket = await lab.webSocket('web');
  await using load = new SteadyRequests(lab, 'web');
  for (let round = 0; round < 3; round++) {
    await load.more(10);
    await lab.reload(routes);
  }
  socket.send('still here');
  t.is(String(await once(socket, 'message', { signal: timeLimit() }).then(([data]) => data)), 'still here');
  t.deepEqual([load.failures, lab.problems(), (await lab.status()).reloads], [[], [], 3]);
  await load[Symbol.asyncDispose]();
  await waitFor(
    'one open request',
    async () => [...((await lab.daemon.haproxy.openRequests()) ?? [])].join() === 'web,1',
  );
});

releaseTest('reloads: changes that arrive together share one', async (t) => {
  await using lab = await ProcessLab.open();
  const routes = [servedRoute('web', [await lab.task('a')])];
  await lab.apply(routes);
  await Promise.all(Array.from({ length: 10 }, () => lab.reload(routes)));
  t.is((await lab.status()).reloads, 1);
});

releaseTest('a pending reload: does not delay a change of tasks, nor acknowledge it early', async (t) => {
  await using lab = await ProcessLab.open();
  const [a, b] = [await lab.task('a'), await lab.task('b')];
  await lab.apply([servedRoute('web', [a])]);
  const { pid } = await lab.status();
  process.kill(pid, 'SIGSTOP');
  const reloaded = lab.reload([servedRoute('web', [a]), servedRoute('new', [a])]);
  let isApplied = false;
  const applied = lab
    .apply([servedRoute('web', [b]), servedRoute('new', [a])])
    .then(() => (isApplied = true));
  await waitFor('the new task', async () => (await lab.ask('web')).body === 'b');
  t.false(isApplied);
  process.kill(pid, 'SIGCONT');
  await Promise.all([reloaded, applied]);
  t.deepEqual([(await lab.ask('web')).body, (await lab.ask('new')).body], ['b', 'a']);
});

releaseTest(
  'an old worker: passes requests of idle clients to tasks that it never knew, without the daemon',
  async (t) => {
    await using lab = await ProcessLab.open();
    const [a, b] = [await lab.task('a'), await lab.task('b')];
    await lab.apply([servedRoute('web', [a])]);
    const agent = new Agent({ keepAlive: true });
    const wire = connectTls(lab.settings.httpsPort, '127.0.0.1', {
      servername: 'web.test',
      ALPNProtocols: ['h2'],
      rejectUnauthorized: false,
    });
    const delayed = wire.pipe(new PassThrough());
    const session = connect('https://web.test', {
      // @ts-expect-error Node documents this pair of streams, but @types/node has only the pair of web streams.
      createConnection: () => Duplex.from({ readable: delayed, writable: wire }),
    });
    t.teardown(() => [agent.destroy(), session.on('error', () => undefined).destroy(), wire.destroy()]);
    const askHttp2 = (): Promise<string> =>
      text(session.request({ ':authority': 'web.test', ':method': 'POST' }).end());
    t.deepEqual([(await lab.ask('web', { agent })).body, await askHttp2()], ['a', 'a']);
    // The client does not read the old worker's GOAWAY, as if that were still on its way.
    wire.unpipe(delayed);

    await lab.reload([servedRoute('web', [a])]);
    await lab.apply([servedRoute('web', [b])]);
    await waitFor('the end of the old task’s connections', () => a.connections.size === 0);
    a.stop();
    await lab.stopDaemon();
    t.is((await lab.status()).oldWorkers.length, 1);
    const late = askHttp2();
    t.is((await lab.ask('web', { agent })).body, 'b');
    wire.pipe(delayed);
    t.is(await late, 'b');
    await waitFor('the end of the old worker', async () => (await lab.status()).oldWorkers.length === 0);
  },
);

releaseTest('old workers: above their limit, the one with the fewest connections ends', async (t) => {
  await using lab = await ProcessLab.open();
  lab.oldWorkersMax = 2;
  const routes = [servedRoute('web', [await lab.task('a')])];
  await lab.apply(routes);
  const kept = [];
  for (const connections of [3, 1, 1]) {
    for (let count = 0; count < connections; count++) await lab.webSocket('web');
    kept.push((await lab.status()).worker);
    await lab.reload(routes);
  }
  await waitFor('the end of an old worker', async () => (await lab.status()).oldWorkers.length === 2);
  t.deepEqual((await lab.status()).oldWorkers, [kept[0], kept[2]]);
});
