import test from 'ava';
import type { LogQuery } from '#agent/core/logs/kept/search/search.ts';
import type { Answer } from '#agent/export/collector.ts';
import { LogExport, LogPosition } from '#agent/export/logs.ts';
import { parseMetrics } from '#agent/export/metric-text.ts';
import { exportMetrics, metricBatches } from '#agent/export/metrics.ts';
import { openMetrics } from '#deploy/node/metrics.ts';
import { Conditions } from '#proto/base/conditions.ts';
import { nullLog } from '#proto/base/log.ts';
import { seededRandom } from '#proto/base/random.ts';
import { LogLab, taskOf } from '#test/support/engine/log-lab.ts';
import fc from '#test/support/fast-check.ts';
import { linesIn } from '#test/support/servers/otlp-receiver.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const ORIGIN = { nodeId: 'n1', hostname: 'w1' };
const WEB = taskOf('web', 'a', { stack: 'shop' });
const DOWN: Answer = { kind: 'failed', reason: 'status 503', detail: '', waitMs: 0 };

/** Real log files and searches, with a virtual clock and collector. */
class Lab extends LogLab {
  readonly clock = new VirtualClock(this.nowMs + 1_000);
  readonly conditions = new Conditions({ log: nullLog });
  readonly metrics = openMetrics();
  readonly sent: object[] = [];
  readonly #facts = new Map<string, unknown>();
  answer: Answer = { kind: 'accepted' };
  attempts = 0;

  get modules() {
    const { clock, conditions, metrics } = this;
    const send = (_what: string, payload: object): Promise<Answer> => {
      this.attempts++;
      if (this.answer.kind === 'accepted') this.sent.push(payload);
      return Promise.resolve(this.answer);
    };
    return {
      ...{ clock, conditions, metrics, log: nullLog, random: seededRandom(1), collector: { send } },
      facts: { get: (key: string) => this.#facts.get(key), put: this.#facts.set.bind(this.#facts) },
      keptLogs: { search: this.#search.bind(this) },
    };
  }

  get texts(): unknown[] {
    return this.sent.flatMap(linesIn).map(({ text }) => text);
  }

  /** Returns the function that stops the export. */
  start(sinceMs = 0): () => Promise<void> {
    const stop = new AbortController();
    const running = new LogExport({ ...ORIGIN, sinceMs }, this.modules).run(stop.signal);
    return () => {
      stop.abort();
      return running;
    };
  }

  async count(name: string): Promise<number | undefined> {
    const families = parseMetrics(await this.metrics.scrape());
    return families.find((family) => family.name === `shoal_export_${name}_total`)?.samples[0]?.value;
  }

  async *#search(query: LogQuery, signal: AbortSignal) {
    using search = this.open(query);
    for (;;) {
      const { records, isAtEnd } = search.step({ present: this.present, nowMs: this.nowMs, workMs: 100 });
      yield records;
      if (isAtEnd) await this.clock.sleep(250, signal);
    }
  }
}

test('log export: sends the lines of this node’s tasks since it was turned on, with their attributes', async (t) => {
  using lab = new Lab();
  lab.write(WEB, 'before\n');
  const stop = lab.start(lab.nowMs + 1);
  lab.write(WEB, Buffer.from('a\x1b[1m\xff\n', 'latin1'), 'stderr');
  lab.write(taskOf('old', 'b', { nodeId: 'of-another-cluster' }), 'other\n');
  await lab.clock.advance(1_000);
  await stop();
  t.deepEqual(lab.sent.flatMap(linesIn), [
    {
      ...{ 'service.name': 'web', 'service.instance.id': 'web.1.a', 'shoal.stack': 'shop' },
      ...{ 'shoal.project': 'default', 'host.name': 'w1', 'shoal.node.id': 'n1', 'log.iostream': 'stderr' },
      ...{ time: '1767225600002000000', text: 'a\x1b[1m\ufffd' },
    },
  ]);
});

test('log export: an outage is a condition after 30 s, and with a restart and a removed task loses no line', async (t) => {
  using lab = new Lab();
  let stop = lab.start();
  lab.write(WEB, '1\n2\n');
  await lab.clock.advance(1_000);
  lab.answer = DOWN;
  lab.write(WEB, '3\n');
  await lab.clock.advance(25_000);
  t.deepEqual(lab.conditions.list(), []);
  await lab.clock.advance(60_000);
  t.regex(lab.conditions.list()[0]?.message ?? '', /^cannot export logs \(status 503\)/);
  t.true(lab.attempts < 12, 'the attempts back off');
  await stop();
  lab.write(WEB, '4\n');
  lab.remove(WEB);
  lab.compress();
  stop = lab.start();
  await lab.clock.advance(60_000);
  lab.answer = { kind: 'accepted' };
  await lab.clock.advance(30_000);
  t.deepEqual([lab.texts, lab.conditions.list()], [['1', '2', '3', '4'], []]);
  t.deepEqual([await lab.count('sent'), await lab.count('dropped')], [4, 0]);
  await stop();
});

test('log export: waits as long as the collector asks, and counts the lines that it rejects', async (t) => {
  using lab = new Lab();
  lab.answer = { ...DOWN, waitMs: 100_000 };
  lab.write(WEB, '1\n2\n');
  const stop = lab.start();
  await lab.clock.advance(99_000);
  t.is(lab.attempts, 1);
  lab.answer = { kind: 'rejected', reason: 'status 400', detail: '' };
  await lab.clock.advance(2_000);
  lab.answer = { ...lab.answer, count: 1 };
  lab.write(WEB, '3\n4\n5\n');
  await lab.clock.advance(60_000);
  t.deepEqual([lab.attempts, await lab.count('sent'), await lab.count('dropped')], [3, 2, 3]);
  await stop();
});

test('log position: after a restart at any line, exactly the rest is unsent, also of equal times and late lines', async (t) => {
  const step = fc.record({ task: fc.constantFrom(0, 1, 2), afterMs: fc.constantFrom(0, 0, 1, 4_000) });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), fc.nat(30), (steps, cut) => {
      let nowMs = 1e12;
      const lines = steps.map(({ task, afterMs }) => {
        nowMs += afterMs;
        return {
          task: String(task),
          time: new Date(nowMs - task * 2_000).toISOString().replace('Z', '000000Z'),
        };
      });
      const before = new LogPosition({ sinceMs: 0, marks: [] });
      for (const line of lines.slice(0, cut)) before.advance([line], nowMs);
      const found = lines.filter(({ time }) => Date.parse(time) >= before.stored.sinceMs);
      t.deepEqual(found.filter(new LogPosition(before.stored).unsentFilter()), lines.slice(cut));
    }),
  );
});

test('metric export: samples that cannot be sent are counted, in bounded batches, and not sent again', async (t) => {
  using lab = new Lab();
  const text = [
    '# HELP a b',
    '# TYPE a gauge',
    ...Array.from({ length: 2_500 }, (_, n) => `a{n="${n}"} 1`),
  ].join('\n');
  const stop = new AbortController();
  lab.answer = DOWN;
  const running = exportMetrics(ORIGIN, { ...lab.modules, scrape: () => Promise.resolve(text) }, stop.signal);
  await lab.clock.advance(1_000);
  lab.answer = { kind: 'accepted' };
  await lab.clock.advance(30_000);
  stop.abort();
  await running;
  t.deepEqual([lab.sent.length, await lab.count('sent'), await lab.count('dropped')], [2, 2_500, 2_500]);
});

test('metric export: gauges, counters and histograms become those of OTLP', async (t) => {
  const metrics = openMetrics();
  metrics.gauge('x_gauge', 'G', ['stack']).set(1.5, { stack: '' });
  metrics.counter('x_total', 'C').inc(3);
  for (const value of [0.5, 2, 2, 9])
    metrics.histogram('x_seconds', 'H', [1, 5], ['kind']).observe(value, { kind: 'a' });
  const families = parseMetrics(await metrics.scrape()).filter(({ name }) => name.startsWith('x_'));
  const times = { startTimeUnixNano: '1000000', timeUnixNano: '2000000' };
  const histogram = {
    ...{ ...times, count: '4', sum: 13.5, bucketCounts: ['1', '2', '1'], explicitBounds: [1, 5] },
    attributes: [{ key: 'kind', value: { stringValue: 'a' } }],
  };
  const expected = [
    { name: 'x_gauge', description: 'G', gauge: { dataPoints: [{ asDouble: 1.5, attributes: [] }] } },
    {
      name: 'x_total',
      sum: { isMonotonic: true, aggregationTemporality: 2, dataPoints: [{ ...times, asDouble: 3 }] },
    },
    { name: 'x_seconds', histogram: { aggregationTemporality: 2, dataPoints: [histogram] } },
  ];
  t.like(metricBatches(families, ORIGIN, { startMs: 1, nowMs: 2 }), [
    { count: 3, payload: { resourceMetrics: [{ scopeMetrics: [{ metrics: expected }] }] } },
  ]);
});

test('metric text: any value of a label is read as it was set', async (t) => {
  const metrics = openMetrics();
  const gauge = metrics.gauge('x', 'X', ['a', 'b']);
  const text = fc.string({
    unit: fc.constantFrom('"', '\\', '\n', 'n', ' ', '}', ',b="', '# HELP ', 'é', '\r'),
  });
  await fc.assert(
    fc.property(text, text, fc.integer(), async (a, b, value) => {
      gauge.reset?.();
      gauge.set(value, { a, b });
      t.deepEqual(parseMetrics(await metrics.scrape()).find(({ name }) => name === 'x')?.samples, [
        { name: 'x', labels: { a, b }, value },
      ]);
    }),
  );
});
