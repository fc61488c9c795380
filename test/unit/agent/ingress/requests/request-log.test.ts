import { once } from 'node:events';
import { readdir, rm, stat, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import test from 'ava';
import { AccessLogWriter } from '#agent/ingress/requests/access-log.ts';
import { nullLog } from '#proto/base/log.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { latencyBucketOf, REQUESTS_EVERY_MS } from '#proto/types/ingress/measured-requests.ts';
import { settlePromises, VirtualClock } from '#test/support/virtual-clock.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';
import { requestLine } from './lines.ts';
import { RequestLab, serving } from './request-lab.ts';

const NOW_MS = 1_700_000_000_000;

/** Sends lines as a worker of HAProxy does, then a held request for `api`, by which it knows that all have arrived. */
async function send(lab: RequestLab, ...lines: string[]): Promise<void> {
  const woken = lab.woken.filter((id) => id === 'api').length;
  const socket = connect(lab.socket).on('error', () => undefined);
  await once(socket, 'connect');
  socket.write([...lines, 'held api/', ''].join('\n'));
  await waitFor('the lines', () => lab.woken.filter((id) => id === 'api').length > woken);
}

async function measure(clock: VirtualClock): Promise<void> {
  await clock.advance(REQUESTS_EVERY_MS);
  await settlePromises();
}

async function written(lab: RequestLab, clock: VirtualClock, count: number): Promise<void> {
  await clock.advance(1_000);
  await waitFor('the access log', async () => (await lab.entries()).length >= count);
}

test("requests: the leader gets each task's requests, errors and latencies, and the open requests", async (t) => {
  const clock = new VirtualClock(NOW_MS);
  await using lab = await RequestLab.open(clock);
  await send(
    lab,
    requestLine({ taskMs: 1 }),
    requestLine({ taskMs: 2, status: 500 }),
    requestLine({ taskMs: -1, status: 503, termination: 'CC' }),
    requestLine({ server: '<NOSRV>', taskMs: -1, status: 403, termination: 'PR' }),
  );
  lab.open = new Map([['web' as ServiceId, 2]]);
  await measure(clock);
  const latencies = [1, ...Array<number>(latencyBucketOf(2) - 1).fill(0), 1];
  const services = [
    { serviceId: 'web', open: 2, tasks: [{ taskId: 'task1', requests: 3, serverErrors: 1, latencies }] },
    { serviceId: 'api', open: 1, tasks: [] },
  ];
  t.deepEqual(lab.reports, [{ serial: 1, periodMs: REQUESTS_EVERY_MS, services }]);
});

test('requests: one that ends without an answer has the latency of its wait', async (t) => {
  const clock = new VirtualClock(NOW_MS);
  await using lab = await RequestLab.open(clock);
  const unanswered = { taskMs: -1, transferMs: -1, durationMs: 3_000 };
  await send(lab, ...['CD', 'sH', 'CC'].map((termination) => requestLine({ ...unanswered, termination })));
  await measure(clock);
  t.deepEqual(lab.reports[0]?.services[0]?.tasks[0]?.latencies, [
    ...Array<number>(latencyBucketOf(3_000)).fill(0),
    2,
  ]);
});

test('requests: each one that a task leaves without a whole answer is an error of that task', async (t) => {
  const clock = new VirtualClock(NOW_MS);
  await using lab = await RequestLab.open(clock);
  await send(
    lab,
    requestLine({ taskMs: -1, status: 0, termination: 'LH', luaTermination: 'SH' }),
    requestLine({ termination: 'SD' }),
    requestLine({ server: '_again', laterTask: 'task2', failedTask: 'task1', retries: '+1' }),
    requestLine({ server: 'task2', termination: 'SD', stream: '1' }),
  );
  await measure(clock);
  t.like(lab.reports[0]?.services[0]?.tasks, [
    { taskId: 'task1', requests: 3, serverErrors: 3 },
    { taskId: 'task2', requests: 2, serverErrors: 0 },
  ]);
  t.true((await lab.samples()).includes('shoal_http_requests_total{service="web",route="",status="5xx"} 2'));
  t.like(await waitFor('the entries', async () => (await lab.entries())[2] && lab.entries()), [
    { status: 502, cause: 'the task closed the connection without a valid response' },
    { status: 200, termination: 'SD' },
    { status: 200, task: 'task2', failedTask: 'task1', cause: undefined },
  ]);
});

test('requests: dropped and late lines leave out a serial number, which restarts the idle time', async (t) => {
  const clock = new VirtualClock(NOW_MS);
  await using lab = await RequestLab.open(clock);
  for (const lines of [[], ['2 events dropped'], [], [requestLine({ atMs: NOW_MS - 60_000 })]]) {
    await send(lab, ...lines);
    await measure(clock);
  }
  t.deepEqual(
    lab.reports.map(({ serial }) => serial),
    [1, 3, 4, 6],
  );
  t.false(lab.reports.some(({ services }) => services.some(({ serviceId }) => serviceId === 'web')));
});

test('requests: while HAProxy is not connected or its open requests are unknown, measurements are left out', async (t) => {
  const clock = new VirtualClock(NOW_MS);
  await using lab = await RequestLab.open(clock);
  await measure(clock);
  await send(lab, 'held gone/');
  lab.open = undefined;
  await measure(clock);
  lab.open = new Map();
  await measure(clock);
  t.deepEqual(lab.reports, [{ serial: 3, periodMs: REQUESTS_EVERY_MS, services: [] }]);
  t.deepEqual(lab.woken, ['api']);
});

test('requests: metrics have a sample for each route and class of status, which goes with the route', async (t) => {
  await using lab = await RequestLab.open(new VirtualClock(NOW_MS));
  await send(lab, requestLine(), requestLine({ status: 204 }), requestLine({ status: 502 }));
  await send(lab, requestLine({ route: '-', status: 404 }), requestLine({ route: 'gone/', status: 404 }));
  await lab.samples();
  const unrouted = 'shoal_http_requests_total{service="",route="",status="4xx"} 2';
  t.deepEqual(await lab.samples(), [
    'shoal_http_requests_total{service="web",route="",status="2xx"} 2',
    'shoal_http_requests_total{service="web",route="",status="5xx"} 1',
    unrouted,
  ]);
  t.true(
    (await lab.samples('shoal_http_latency')).includes(
      'shoal_http_latency_seconds_bucket{le="0.025",service="web",route=""} 3',
    ),
  );
  lab.requests.update(serving(['api']));
  t.deepEqual(await lab.samples(), [unrouted]);
  t.notRegex(await lab.metrics.scrape(), /service="web"/);
});

test('access log: selects by service, host and time, and counts only selected requests for the tail', async (t) => {
  const clock = new VirtualClock(NOW_MS);
  await using lab = await RequestLab.open(clock);
  const at = (ms: number, route: string, host: string): string =>
    requestLine({ atMs: NOW_MS + ms, route, host, path: `/${ms}` });
  await send(lab, at(1, 'web/', 'Web.test:8443'), at(2, 'web/', 'a.web.test'), at(3, 'api/', 'api.test'));
  await written(lab, clock, 3);
  const paths = async (request: Parameters<RequestLab['entries']>[0]): Promise<unknown[]> =>
    (await lab.entries(request)).map(({ path }) => path);
  t.deepEqual(await paths({ serviceId: 'web', tail: 1 }), ['/2']);
  t.deepEqual(await paths({ host: 'web.test' }), ['/1']);
  t.deepEqual(await paths({ host: '*.web.test' }), ['/2']);
  t.deepEqual(await paths({ sinceNs: `${NOW_MS + 2}000000` }), ['/2', '/3']);
  t.like(await lab.entries({ tail: 1 }), [
    { node: 'n1', service: 'api', route: '', task: 'task1', status: 200 },
  ]);
});

test('access log: a reader that follows gets new requests, except those while the log is off', async (t) => {
  const clock = new VirtualClock(NOW_MS);
  await using lab = await RequestLab.open(clock);
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const lines = lab.lines({ follow: true }, AbortSignal.any([stop.signal, timeLimit()]));
  const first = lines.next();
  lab.requests.update(serving(['web', 'api'], false));
  await send(lab, requestLine({ path: '/off' }));
  lab.requests.update(serving(['web', 'api']));
  await send(lab, requestLine({ path: '/on' }));
  await clock.advance(1_000);
  t.regex(String((await first).value), /"path":"\/on"/);
  await lines.return(undefined);
});

test('access log: if it cannot be written, the lost lines are counted, and it continues later', async (t) => {
  const clock = new VirtualClock(NOW_MS);
  await using lab = await RequestLab.open(clock);
  await writeFile(join(lab.folder, 'log'), 'not a folder');
  await send(lab, requestLine(), '2 events dropped');
  await clock.advance(1_000);
  await waitFor('the count', async () => (await lab.samples('shoal_http_log_lines_lost_total 3')).length > 0);
  await rm(join(lab.folder, 'log'));
  await send(lab, requestLine());
  await written(lab, clock, 1);
  t.is((await lab.entries()).length, 1);
});

test('access log: a full file is rotated, and only four files are kept', async (t) => {
  await using lab = await RequestLab.open(new VirtualClock(NOW_MS));
  const folder = join(lab.folder, 'log');
  const large = 'x'.repeat(17 * 1024 * 1024);
  for (let round = 0; round < 5; round++) {
    await using writer = new AccessLogWriter(folder, {
      clock: new VirtualClock(),
      log: nullLog,
      onLost: () => t.fail(),
    });
    writer.add(NOW_MS + round, 'web', large);
  }
  t.deepEqual((await readdir(folder)).sort(), ['access.log', 'access.log.1', 'access.log.2', 'access.log.3']);
  t.is((await stat(join(folder, 'access.log'))).mode & 0o777, 0o600);
});
