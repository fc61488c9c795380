import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import test from 'ava';
import { GAP_TEXT } from '#agent/core/logs/gaps.ts';
import { databaseFiles } from '#agent/core/logs/kept/block-store.ts';
import { KeptLogs } from '#agent/core/logs/kept/kept-logs.ts';
import { keptLogLimits } from '#agent/core/logs/kept/limits.ts';
import { LineParser } from '#agent/core/logs/kept/search/line-parser.ts';
import type { LogQuery } from '#agent/core/logs/kept/search/search.ts';
import { stampOfNs } from '#agent/core/logs/kept/stamps.ts';
import { nullLog } from '#proto/base/log.ts';
import type { LogRights } from '#proto/types/log-search.ts';
import { LogLab, taskOf } from '#test/support/engine/log-lab.ts';
import fc from '#test/support/fast-check.ts';
import { sized } from '#test/support/suite.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const [WEB, DB] = [taskOf('web'), taskOf('db')];
const TASKS = [WEB, DB, taskOf('web', 'web2')];

const anyTask = fc.constantFrom(...TASKS);
const anyWrite = fc.record({
  kind: fc.constant('write' as const),
  task: anyTask,
  stream: fc.constantFrom('stdout', 'stderr'),
  lines: fc.integer({ min: 1, max: 40 }),
  width: fc.constantFrom(0, 100, 9_000),
  endsLine: fc.boolean(),
});
const anyStep = fc.oneof(
  { weight: 5, arbitrary: anyWrite },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('rotate' as const), task: anyTask }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('compress' as const) }) },
);
const anyHistory = fc.array(anyStep, { minLength: 5, maxLength: 25, size: 'max' });
type Step = typeof anyStep extends fc.Arbitrary<infer Value> ? Value : never;

/** Plays steps on a lab, and knows the lines that a search must find. */
class Model {
  readonly lab: LogLab;
  readonly lines: { readonly atMs: number; readonly text: string }[] = [];
  readonly #begun = new Map<string, string>();
  #serial = 0;

  constructor(lab: LogLab) {
    this.lab = lab;
  }

  play(step: Step): void {
    if (step.kind === 'compress') return void this.lab.compress();
    if (step.kind === 'rotate') return this.lab.rotate(step.task);
    const { task, stream, lines, width, endsLine } = step;
    // See `leadInOf` for the limit that this avoids.
    if (width > 100)
      this.play({
        ...step,
        stream: stream === 'stdout' ? 'stderr' : 'stdout',
        lines: 1,
        width: 0,
        endsLine: true,
      });
    const whole = Array.from({ length: lines }, () => `${'ü'.repeat(width / 2)}<${this.#serial++}>\n`).join(
      '',
    );
    const output = endsLine ? whole : `${whole}begun`;
    this.lab.write(task, output, stream);
    const texts = `${this.#begun.get(task.id + stream) ?? ''}${output}`.split('\n');
    this.#begun.set(task.id + stream, texts.pop() ?? '');
    this.lines.push(...texts.map((text) => ({ atMs: this.lab.nowMs, text: `${text}\n` })));
  }

  endLines(): void {
    for (const task of TASKS)
      for (const stream of ['stdout', 'stderr'] as const)
        this.play({ kind: 'write', task, stream, lines: 1, width: 0, endsLine: true });
  }
}

/** Keeps the report of a failure short. */
function short(lines: readonly string[]): string[] {
  return lines.map((line) => line.replace(/ü+/g, (run) => `ü${run.length}`));
}

test('search: finds the lines of all tasks in order, by range, text and tail, wherever they are stored', async (t) => {
  const anyQuery = fc.record(
    { since: fc.nat(30), length: fc.nat(30), tail: fc.nat(100), text: fc.constantFrom('1>', 'ü<2', 'begun') },
    { requiredKeys: [] },
  );
  const property = fc.property(
    anyHistory,
    fc.array(anyQuery, { minLength: 4, maxLength: 4 }),
    (steps, queries) => {
      using lab = new LogLab();
      const [model, startMs] = [new Model(lab), lab.nowMs];
      for (const step of steps) model.play(step);
      model.endLines();
      for (const { since = 0, length = 100, ...rest } of [{}, ...queries]) {
        const [sinceMs, untilMs] = [startMs + since, startMs + since + length];
        const all = model.lines.filter(
          ({ atMs, text }) => atMs >= sinceMs && atMs <= untilMs && text.includes(rest.text ?? ''),
        );
        const expected = all
          .slice(Math.max(0, all.length - (rest.tail ?? all.length)))
          .map(({ text }) => text);
        const range = { sinceNs: BigInt(sinceMs) * 1_000_000n, untilNs: BigInt(untilMs) * 1_000_000n };
        t.deepEqual(short(lab.find({ ...range, ...rest })), short(expected));
      }
    },
  );
  await fc.assert(property, { numRuns: sized({ short: 8, full: 25 }) });
});

test('follow: every line comes once, although files are rotated and compressed between any two blocks', async (t) => {
  const property = fc.property(anyHistory, anyHistory, (before, during) => {
    using lab = new LogLab();
    const model = new Model(lab);
    for (const step of before) model.play(step);
    using search = lab.open({ follow: true });
    const [found, left] = [[] as string[], [...during]];
    const playOne = (): void => {
      for (const step of left.splice(0, 1)) model.play(step);
    };
    for (; left.length > 0; playOne()) found.push(...lab.round(search, playOne));
    model.endLines();
    found.push(...lab.round(search));
    t.deepEqual(short(found), short(model.lines.map(({ text }) => text)));
  });
  await fc.assert(property, { numRuns: sized({ short: 8, full: 25 }) });
});

test('follow: finds a task that came and went between two rounds, and waits for the end of a line', (t) => {
  using lab = new LogLab();
  using search = lab.open({ follow: true, tail: 0 });
  lab.write(WEB, 'old\n');
  t.deepEqual(lab.round(search), []);
  lab.write(WEB, 'half');
  lab.write(DB, 'short life');
  lab.remove(DB);
  lab.compress();
  t.deepEqual(lab.round(search), ['short life']);
  lab.write(WEB, ' and half\n');
  t.deepEqual(lab.round(search), ['half and half\n']);
  t.deepEqual(lab.round(search), []);
});

test('search: lines from before the clock was set back are found', (t) => {
  using lab = new LogLab();
  lab.write(WEB, 'before\n');
  lab.nowMs -= 3_600_000;
  lab.write(WEB, 'after\n');
  t.deepEqual(lab.find(), ['before\n', 'after\n']);
});

function nsOf(ms: number): bigint {
  return BigInt(ms) * 1_000_000n;
}

test('search: a range has all its lines, wherever the clock was set and they are stored', async (t) => {
  const anyEvent = fc.record({
    stepMs: fc.constantFrom(0, 0, -7_000, -100_000, 50_000),
    lines: fc.constantFrom(1, 30, 70),
    after: fc.constantFrom('', '', 'rotate', 'compress'),
  });
  const anyRange = fc.record({ from: fc.nat(), to: fc.nat(), tail: fc.constantFrom(undefined, 10_000) });
  const property = fc.property(
    fc.array(anyEvent, { minLength: 6, maxLength: 12 }),
    fc.array(anyRange, { minLength: 5, maxLength: 5 }),
    (events, ranges) => {
      using lab = new LogLab();
      const written: { atMs: number; text: string }[] = [];
      for (const { stepMs, lines, after } of events) {
        lab.nowMs += stepMs;
        for (let left = lines; left > 0; left--) {
          const text = `${'ü'.repeat(4_500)}<${written.length}>\n`;
          lab.write(WEB, text);
          written.push({ atMs: lab.nowMs, text });
        }
        if (after !== '') lab.rotate(WEB);
        if (after === 'compress') lab.compress();
      }
      for (const { from, to, tail } of ranges) {
        const times = [from, to].map((index) => written[index % written.length]?.atMs ?? 0);
        const [sinceMs, untilMs] = [Math.min(...times), Math.max(...times)];
        const expected = written.filter(({ atMs }) => atMs >= sinceMs && atMs <= untilMs);
        const found = lab.find({ sinceNs: nsOf(sinceMs), untilNs: nsOf(untilMs), ...(tail && { tail }) });
        t.deepEqual(short(found).sort(), short(expected.map(({ text }) => text)).sort());
      }
    },
  );
  await fc.assert(property, { numRuns: sized({ short: 8, full: 40 }) });
});

test('search: a clock that was set back by seconds hides no line, and files keep their order', (t) => {
  using lab = new LogLab();
  for (const line of ['one\n', 'two\n']) {
    lab.write(WEB, line);
    lab.rotate(WEB);
    lab.compress();
    lab.nowMs -= 5_000;
  }
  lab.write(WEB, 'three\n');
  t.deepEqual(lab.find(), ['one\n', 'two\n', 'three\n']);
});

test('follow: new lines and files come after the clock was set back before the start', (t) => {
  for (const start of [{ tail: 0 }, { tail: 1 }, { sinceNs: nsOf(Date.UTC(2026, 0)) }]) {
    using lab = new LogLab();
    lab.write(WEB, 'old\n');
    using search = lab.open({ follow: true, ...start });
    lab.round(search);
    lab.nowMs -= 3_600_000;
    lab.write(WEB, 'same file\n');
    lab.rotate(WEB);
    lab.write(WEB, 'next file\n');
    lab.write(DB, 'next task\n');
    t.deepEqual(lab.round(search).sort(), ['next file\n', 'next task\n', 'same file\n']);
  }
});

/** Writes about 20 blocks, and returns a range that has only the line `wanted` in their middle. */
function writeLongLog(lab: LogLab): { sinceNs: bigint; untilNs: bigint } {
  const filler = `${'x'.repeat(999)}\n`.repeat(2_500);
  lab.write(WEB, filler);
  lab.write(WEB, 'wanted\n');
  const atNs = nsOf(lab.nowMs);
  lab.write(WEB, filler);
  lab.write(WEB, 'last\n');
  return { sinceNs: atNs, untilNs: atNs };
}

/** Returns the number of pauses of a search, which makes one after each block. */
function pausesOf(lab: LogLab, query: Partial<LogQuery>): number {
  using search = lab.open(query);
  let pauses = 0;
  lab.round(search, () => pauses++);
  return pauses;
}

test('search: only the blocks of a range or a tail are read, and a file is scanned for its times once', (t) => {
  using lab = new LogLab();
  const range = writeLongLog(lab);
  t.true(pausesOf(lab, { tail: 1 }) < 8);
  t.true(pausesOf(lab, range) > 20);
  t.true(pausesOf(lab, range) < 8);
  lab.remove(WEB);
  lab.compress();
  t.true(pausesOf(lab, range) < 8);
  t.deepEqual(lab.find(range), ['wanted\n']);
});

test('search: a store without the times of its blocks is searched, and gets them when it is next written', (t) => {
  using lab = new LogLab();
  const range = writeLongLog(lab);
  lab.remove(WEB);
  lab.compress();
  using database = new DatabaseSync(databaseFiles(lab.folder)[0]);
  database.exec('DROP TRIGGER span_of_block; DROP TABLE spans');
  t.deepEqual(lab.find(range), ['wanted\n']);
  lab.compress();
  t.true(pausesOf(lab, range) < 8);
  t.deepEqual(lab.find(range), ['wanted\n']);
});

test('search: every step has a record even if it finds nothing, because managers give up on a silent node', (t) => {
  using lab = new LogLab();
  const { sinceNs } = writeLongLog(lab);
  for (const query of [{}, { sinceNs }, { tail: 10 }, { follow: true }]) {
    using search = lab.open({ text: 'missing', ...query });
    const counts: number[] = [];
    for (let isAtEnd = false; !isAtEnd;) {
      const step = search.step({ present: lab.present, nowMs: lab.nowMs, workMs: 0 });
      counts.push(step.records.length);
      isAtEnd = step.isAtEnd;
    }
    t.true(counts.length > 10);
    t.false(counts.includes(0));
  }
});

test('search: conditions select by text, pattern and fields of JSON lines', (t) => {
  using lab = new LogLab();
  const lines = [
    '{"level":"error","http":{"status":503}}',
    '{"level":"info","http.status":"200"}',
    'ÄRGER error (x)',
    '{"level',
  ];
  lab.write(WEB, `${lines.join('\n')}\n`);
  const found = (query: object): number[] => lab.find(query).map((line) => lines.indexOf(line.trimEnd()));
  t.deepEqual(found({ text: 'error' }), [0, 2]);
  t.deepEqual(found({ text: 'ärger error (', ignoresCase: true }), [2]);
  t.deepEqual(found({ pattern: '^.RGER|\\d{3}"' }), [1, 2]);
  t.deepEqual(found({ fields: ['level=error'] }), [0]);
  t.deepEqual(found({ fields: ['level!=error'] }), [1]);
  t.deepEqual(found({ fields: ['level = error', 'http.status >= 500'] }), [0]);
  t.deepEqual(found({ fields: ['http.status>=200', 'http.status<503'] }), [1]);
  t.deepEqual(found({ fields: ['constructor!=x'] }), []);
});

test('search: binary output gives valid JSON, and an endless line is cut into several', (t) => {
  using lab = new LogLab();
  lab.write(WEB, Buffer.of(0xff, 0x1b, 0, 0x0d, 0x0a), 'stderr');
  t.deepEqual(JSON.parse(lab.find({ node: 'w1' }).join('')), {
    ...{ time: '2026-01-01T00:00:00.001000000Z', node: 'w1', project: 'default', service: 'web' },
    ...{ task: 'web.1.web', stream: 'stderr', text: '\ufffd\x1b\0' },
  });
  lab.write(DB, 'x'.repeat(300_000));
  t.deepEqual(
    lab.find({ names: ['db'] }).map(({ length }) => length),
    [131_072, 131_072, 37_856],
  );
});

test('search: zeros and cut records from a power loss hide no other line', (t) => {
  using lab = new LogLab();
  appendFileSync(lab.pathOf(WEB), Buffer.alloc(600_000));
  lab.write(WEB, 'one\n');
  appendFileSync(lab.pathOf(WEB), '2026-01-01T0');
  lab.write(WEB, 'two\n');
  t.deepEqual(lab.find(), [`${GAP_TEXT} one\n`, `${GAP_TEXT} two\n`]);
});

test('parser: any bytes give the same lines wherever they are cut', async (t) => {
  const anyPart = fc.oneof(
    fc.string({ unit: 'binary-ascii' }),
    fc.constantFrom(
      '\n',
      ...['out F ', 'err P ', 'out P ', 'o'].map((end) => `2026-01-01T00:00:00.000000000+00:00 std${end}`),
    ),
  );
  const property = fc.property(fc.array(anyPart, { size: 'medium' }), fc.nat(), (parts, cut) => {
    const bytes = Buffer.from(parts.join(''));
    const parse = (...pieces: Buffer[]): object[] => {
      const parser = new LineParser();
      return [...pieces.flatMap((piece) => parser.push(piece, () => true)), ...parser.flush()];
    };
    const at = cut % (bytes.length + 1);
    t.deepEqual(parse(bytes.subarray(0, at), bytes.subarray(at)), parse(bytes));
  });
  await fc.assert(property);
});

test('selection: names are those of services, stacks, slots and tasks', (t) => {
  using lab = new LogLab();
  const id = 'abcdefghijklmnopqrstuvwxy';
  lab.write(taskOf('shop_web', id, { stack: 'shop' }), 'shop\n');
  lab.write(WEB, 'web\n');
  for (const name of [
    'shop',
    'shop_web',
    'shop_webid',
    'shop_web.1',
    'shop_web.1.abcdefghijkl',
    id,
    id.slice(0, 12),
  ])
    t.deepEqual(lab.find({ names: [name] }), ['shop\n'], name);
  for (const name of ['sho', 'abc', 'shop_web.2']) t.deepEqual(lab.find({ names: [name] }), [], name);
});

test('selection: a later service of the same name in another project does not expose kept lines', (t) => {
  using lab = new LogLab();
  const { project: _, ...unrecorded } = taskOf('web', 'unrecorded', { serviceId: 's0' });
  const tasks = [
    unrecorded,
    taskOf('web', 'earlier', { serviceId: 's1', project: 'bank' }),
    taskOf('web', 'foreign', { serviceId: 's2', project: 'shop', nodeId: 'n0' }),
    taskOf('web', 'later', { serviceId: 's3', project: 'shop' }),
  ];
  for (const task of tasks) {
    lab.write(task, task.id);
    lab.remove(task);
  }
  lab.compress();
  const found = (rights: Partial<LogRights>): string[] =>
    lab.find({
      names: ['web'],
      rights: { nodeId: 'n1', allowedServices: [], deniedServices: [], projects: [], ...rights },
    });
  t.deepEqual(found({ projects: ['shop'], allowedServices: ['s3'] }), ['later']);
  t.deepEqual(found({ projects: ['bank', 'default'] }), ['earlier']);
  t.deepEqual(found({ projects: ['*'] }), ['unrecorded', 'earlier', 'later']);
  t.deepEqual(found({ projects: ['shop'], deniedServices: ['s3'], allowedServices: ['s1'] }), ['earlier']);
});

test('selection: lines belong to the id of a project; those of 0.6.0 to the project that had the name at their time', (t) => {
  using lab = new LogLab();
  const tasks = [
    taskOf('web', 'removed', { project: 'shop', projectId: 'shop@1' }),
    taskOf('web', 'own', { project: 'shop', projectId: 'shop@2' }),
    taskOf('web', 'unrecorded', { project: 'shop' }),
  ];
  for (const task of tasks) {
    lab.write(task, task.id);
    lab.remove(task);
  }
  lab.compress();
  const found = (id: string): string[] =>
    lab.find({
      names: [],
      rights: { nodeId: 'n1', allowedServices: [], deniedServices: [], projects: ['shop'], projectIds: [id] },
    });
  t.deepEqual(found('shop@2'), ['own', 'unrecorded']);
  t.deepEqual(found(`shop@${Date.UTC(3000, 0)}`), []);
});

test('thread: a range finds its lines with the spans that an earlier search has left', async (t) => {
  using lab = new LogLab();
  const query = { names: [], follow: false, ...writeLongLog(lab) };
  const modules = { clock: new VirtualClock(), log: nullLog, presentTasks: () => lab.present };
  await using logs = new KeptLogs({ folder: lab.folder, limits: keptLogLimits() }, modules);
  const find = async (): Promise<string> => {
    const batches = await Array.fromAsync(logs.search(query, new AbortController().signal));
    return Buffer.concat(batches.flat().map(({ data }) => data)).toString();
  };
  t.is(await find(), 'wanted\n');
  // Only a search that scans again would see that a far block has got a line in the range.
  const head = `${stampOfNs(query.sinceNs)}+00:00 stdout F `;
  const text = readFileSync(lab.pathOf(WEB), 'latin1');
  const at = text.indexOf('\n') + 1;
  writeFileSync(lab.pathOf(WEB), text.slice(0, at) + head + text.slice(at + head.length), 'latin1');
  t.is(await find(), 'wanted\n');
});

test('search: finds long ids, numbers and keys as they are written, and text in colours', (t) => {
  using lab = new LogLab();
  const lines = [
    '{"id":912345678901234567,"total":20.0,"req":{"http.status":500}}',
    '{"id":912345678901234568,"total":20.5,"code":"007"}',
    '\x1b[31mERROR\x1b[0m \x1b[3morder\x1b[0m=42',
    '\x1b[1;34m{"id":7}\x1b[0m',
  ];
  lab.write(WEB, `${lines.join('\n')}\n`);
  const found = (query: object): number[] => lab.find(query).map((line) => lines.indexOf(line.trimEnd()));
  const fields = {
    'id=912345678901234567': [0],
    'id!=912345678901234567': [1, 3],
    'id>912345678901234567': [1],
    'total=20.0': [0],
    'total=20': [0],
    'total=20.50': [1],
    'code=7': [],
    'req.http.status=500': [0],
    'id=7': [3],
  };
  for (const [field, expected] of Object.entries(fields))
    t.deepEqual(found({ fields: [field] }), expected, field);
  t.deepEqual(
    [found({ text: 'order=42' }), found({ pattern: '^ERROR order' }), found({ text: '[31m' })],
    [[2], [2], [2]],
  );
});

test('search: context is that of the same task, also across files, and no line comes twice', (t) => {
  using lab = new LogLab();
  for (const line of ['a', 'b', 'hit 1', 'c', 'hit 2', 'd', 'e', 'f', 'g', 'hit 3']) {
    lab.write(WEB, `${line}\n`);
    lab.write(DB, 'other\n');
    lab.rotate(WEB);
  }
  lab.compress();
  const found = lab.find({ text: 'hit', before: 1, after: 2, node: 'w1' }).map((line) => JSON.parse(line));
  t.deepEqual(
    found.map(({ text, context }) => (context ? `-${text}` : text)),
    ['-b', 'hit 1', '-c', 'hit 2', '-d', '-e', '-g', 'hit 3'],
  );
  t.deepEqual(
    found.map(({ time }) => time),
    [...new Set(found.map(({ time }) => time))].sort(),
  );
});
