import test from 'ava';
import { clientText, parseLogLine } from '#agent/ingress/requests/log-line.ts';
import fc from '#test/support/fast-check.ts';
import { requestLine } from './lines.ts';

test('log line: the latency of a request leaves out the transfer of its answer', (t) => {
  const line = parseLogLine(requestLine({ retries: '+1', server: 'task1-h2' }));
  t.like(line, { taskId: 'task1', retries: 1, durationMs: 30, latencyMs: 20, taskMs: 16, userAgent: '' });
});

test('log line: a request whose client left before the answer has no status', (t) => {
  t.like(parseLogLine(requestLine({ termination: 'CC', status: 503, taskMs: -1 })), { status: undefined });
  t.like(parseLogLine(requestLine({ termination: 'CD', status: 500 })), { status: 500 });
  t.like(parseLogLine(requestLine({ termination: 'sH', status: 504, taskMs: -1 })), { status: 504 });
});

test('log line: held requests and dropped lines are recognised, and other lines are ignored', (t) => {
  t.deepEqual(parseLogLine('held web/api'), { kind: 'held', routeKey: 'web/api' });
  t.deepEqual(parseLogLine('12 events dropped'), { kind: 'dropped', lines: 12 });
  for (const line of ['', 'Proxy http stopped.', 'request\t1', requestLine({ atMs: 9e15 })])
    t.is(parseLogLine(line), undefined);
});

test('log line: a line that is cut or damaged gives counts that are whole numbers, or nothing', async (t) => {
  const damage = fc.oneof(fc.string({ unit: 'binary' }), fc.constantFrom('\t', '-', '1e999', '0.5', '\\u00'));
  const property = fc.property(fc.nat(120), fc.nat(120), damage, (from, to, inserted) => {
    const line = parseLogLine(requestLine().slice(0, from) + inserted + requestLine().slice(to));
    if (line?.kind !== 'request') return true;
    clientText(line.path);
    new Date(line.atMs).toISOString();
    return Object.values(line).every(
      (value) => typeof value !== 'number' || (Number.isInteger(value) && value >= 0),
    );
  });
  await t.notThrowsAsync(fc.assert(property, { numRuns: 3_000 }));
});

test("log line: a client's text is restored from its escaped bytes", async (t) => {
  const property = fc.property(fc.string({ unit: 'binary' }), (text) => {
    const json = JSON.stringify(Buffer.from(text).toString('latin1')).slice(1, -1);
    return clientText(json.replace(/[^ -~]/g, (byte) => `\\u00${byte.charCodeAt(0).toString(16)}`)) === text;
  });
  await t.notThrowsAsync(fc.assert(property));
});

test('a request that is refused at the memory bound has status 503, although HAProxy 2.6 logs none', (t) => {
  t.like(parseLogLine(requestLine({ status: -1, taskMs: -1, luaTermination: 'RQ' })), { status: 503 });
});
