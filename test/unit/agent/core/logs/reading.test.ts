import { appendFileSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mock } from 'node:test';
import test from 'ava';
import type { LogOpts, LogRecord } from '#agent/core/engine.ts';
import { parseRecords, spanIn } from '#agent/core/logs/format.ts';
import { GAP_TEXT } from '#agent/core/logs/gaps.ts';
import { readLog } from '#agent/core/logs/reader.ts';
import { inMessages } from '#agent/exec/container/task-logs.ts';
import fc from '#test/support/fast-check.ts';

const root = mkdtempSync(join(tmpdir(), 'shoal-test-log-reading-'));
test.after.always(() => rmSync(root, { recursive: true }));

const ALL: LogOpts = { stdout: true, stderr: true, follow: false };
const START_MS = Date.UTC(2026, 10, 21);
const KIB = 1024;

interface Written {
  readonly ms: number;
  readonly stream: LogRecord['stream'];
  readonly full: boolean;
  readonly text: string;
}

const nsOf = (ms: number): bigint => BigInt(START_MS + ms) * 1_000_000n;
const out = (ms: number, text: string): Written => ({ ms, stream: 'stdout', full: true, text });

function fileOf(records: readonly Written[]): string {
  const time = (ms: number): string => new Date(START_MS + ms).toISOString().replace('Z', '000000+00:00');
  return records
    .map(({ ms, stream, full, text }) => `${time(ms)} ${stream} ${full ? 'F' : 'P'} ${text}\n`)
    .join('');
}

/** Writes a log of several files, and returns its path. */
function logOf(records: readonly Written[], files = 1): string {
  const path = join(mkdtempSync(join(root, 'log-')), 'log');
  const edge = (index: number): number => Math.floor((index * records.length) / files);
  for (let index = 0; index < files; index++) {
    const suffix = index === files - 1 ? '' : `.${files - 1 - index}`;
    writeFileSync(path + suffix, fileOf(records.slice(edge(index), edge(index + 1))));
  }
  return path;
}

const batchesOf = (path: string, opts: Partial<LogOpts>) =>
  readLog(path, { ...ALL, ...opts }, AbortSignal.abort(), new AbortController().signal);

async function read(path: string, opts: Partial<LogOpts>): Promise<{ stdout: string; stderr: string }> {
  const text = { stdout: '', stderr: '' };
  for await (const records of batchesOf(path, opts))
    for (const { stream, data } of records) text[stream] += data.toString();
  return text;
}

/** What dockerd does: it stores whole lines with the time of their end, and reads all of them. */
function naiveRead(records: readonly Written[], opts: LogOpts): { stdout: string; stderr: string } {
  const { tail = Infinity, sinceNs = 0n, untilNs } = opts;
  const begun = { stdout: '', stderr: '' };
  let lines: Written[] = [];
  for (const record of records) {
    begun[record.stream] += record.text;
    if (!record.full) continue;
    lines.push({ ...record, text: `${begun[record.stream]}\n` });
    begun[record.stream] = '';
  }
  lines = lines.slice(Math.max(0, lines.length - tail));
  const first = lines.findIndex(({ ms }) => nsOf(ms) >= sinceNs);
  const text = { stdout: '', stderr: '' };
  for (const line of first < 0 ? [] : lines.slice(first)) {
    if (untilNs !== undefined && nsOf(line.ms) > untilNs) break;
    if (opts[line.stream]) text[line.stream] += line.text;
  }
  return text;
}

/** A line in up to three parts, perhaps around a line of the other stream. The clock may step back before it. */
const LINE = fc.record({
  stepMs: fc.oneof(
    { weight: 20, arbitrary: fc.nat(3) },
    { weight: 1, arbitrary: fc.integer({ min: -60, max: 0 }) },
  ),
  isStderr: fc.boolean(),
  parts: fc.array(fc.nat(5 * KIB), { minLength: 1, maxLength: 3 }),
  isInterrupted: fc.boolean(),
});

function recordsOf(
  lines: readonly (typeof LINE extends fc.Arbitrary<infer Line> ? Line : never)[],
): Written[] {
  let ms = 0;
  return lines.flatMap(({ stepMs, isStderr, parts, isInterrupted }, number) => {
    const [stream, other] = isStderr ? (['stderr', 'stdout'] as const) : (['stdout', 'stderr'] as const);
    ms += stepMs;
    const records: Written[] = parts.map((bytes, part) => ({
      ms: ms + part,
      stream,
      full: part === parts.length - 1,
      text: `${number}.${part}`.padEnd(bytes, '-'),
    }));
    ms += parts.length - 1;
    if (isInterrupted) records.splice(-1, 0, { ms, stream: other, full: true, text: `between ${number}` });
    return records;
  });
}

const optional = <T>(values: fc.Arbitrary<T>) => fc.option(values, { nil: undefined, freq: 2 });

test.serial('reading: any selection from any log gives what a full read gives', async (t) => {
  const query = fc.record({
    streams: fc.constantFrom({}, { stdout: false }, { stderr: false }),
    follow: fc.boolean(),
    tail: optional(fc.oneof(fc.nat(200), fc.constant(20_000))),
    since: optional(fc.nat()),
    until: optional(fc.nat()),
  });
  const logs = fc.array(LINE, { minLength: 1, maxLength: 200, size: 'max' }).map(recordsOf);
  const queries = fc.array(query, { minLength: 8, maxLength: 8 });
  await fc.assert(
    fc.asyncProperty(logs, fc.integer({ min: 1, max: 4 }), queries, async (records, files, queries) => {
      const path = logOf(records, files);
      const timeOf = (index: number): bigint => nsOf(records[index % records.length]?.ms ?? 0);
      for (const { streams, follow, tail, since, until } of queries) {
        const opts = {
          ...{ ...ALL, ...streams, follow },
          ...(tail !== undefined && { tail }),
          ...(since !== undefined && { sinceNs: timeOf(since) }),
          ...(until !== undefined && { untilNs: timeOf(until) }),
        };
        t.deepEqual(await read(path, opts), naiveRead(records, opts));
      }
    }),
    { numRuns: 25 },
  );
});

test.serial('reading: the scan of times agrees with the parser on damaged files', async (t) => {
  const record = fc.nat(9).map((ms) => fileOf([out(ms, 'text')]));
  const torn = fc.tuple(record, fc.nat(60)).map(([text, length]) => text.slice(0, length));
  const parts = fc.array(fc.oneof(record, torn, fc.constantFrom('\n', '\0\0', '\r', 'é')));
  await fc.assert(
    fc.property(parts, (texts) => {
      const bytes = Buffer.from(texts.join(''));
      const times = parseRecords(bytes).map(({ at }) => at.slice(0, -1));
      t.deepEqual(spanIn(bytes), { earliest: times.sort()[0] ?? '~', latest: times.at(-1) ?? '' });
    }),
  );
});

test.serial('reading: the cost follows the output, not the stored log', async (t) => {
  const path = logOf(
    Array.from({ length: 8_000 }, (_all, ms) => out(ms, 'x'.repeat(KIB))),
    3,
  );
  renameSync(`${path}.2`, `${path}.3`);
  renameSync(`${path}.1`, `${path}.2`);
  renameSync(path, `${path}.1`);
  writeFileSync(path, '');
  await using handle = await open(path);
  const reads = mock.method(Object.getPrototypeOf(handle) as FileHandle, 'read');
  t.teardown(() => reads.mock.restore());
  const check = async (opts: Partial<LogOpts>, lines: number, kibMax: number): Promise<void> => {
    reads.mock.resetCalls();
    t.is((await read(path, opts)).stdout.length, lines * (KIB + 1));
    const results = await Promise.all(reads.mock.calls.map(async ({ result }) => await result));
    const bytes = results.reduce((sum, result) => sum + (result?.bytesRead ?? 0), 0);
    t.true(bytes <= kibMax * KIB, `${bytes} bytes for ${Object.keys(opts)}`);
  };
  await check({ tail: 5 }, 5, 300);
  await check({ tail: 5, sinceNs: nsOf(7_998) }, 2, 300);
  await check({ tail: 1_500 }, 1_500, 3_700);
  await check({ untilNs: nsOf(9) }, 10, 100);
  // The first search by time reads each byte once.
  await check({ sinceNs: nsOf(9_000) }, 0, 8_700);
  await check({ sinceNs: nsOf(9_000) }, 0, 150);
  await check({ sinceNs: nsOf(4_000), untilNs: nsOf(4_009) }, 10, 500);
  await check({ sinceNs: nsOf(7_990), tail: 1_000_000 }, 10, 800);
  appendFileSync(path, fileOf([out(9_001, 'x'.repeat(KIB))]));
  await check({ sinceNs: nsOf(9_000) }, 1, 150);
});

test.serial('reading: a file that was emptied and written again is searched anew', async (t) => {
  const path = logOf([out(1, 'old')]);
  t.is((await read(path, { sinceNs: nsOf(5) })).stdout, '');
  writeFileSync(path, fileOf([out(6, 'new')]));
  t.is((await read(path, { sinceNs: nsOf(5) })).stdout, 'new\n');
});

test.serial('reading: megabytes of zeros after a power loss hide no later line', async (t) => {
  const path = logOf([out(1, 'one')]);
  appendFileSync(path, '\0'.repeat(2_500 * KIB) + fileOf([out(2, 'two'), out(3, 'three')]));
  for (const opts of [{ tail: 2 }, { sinceNs: nsOf(2) }])
    t.is((await read(path, opts)).stdout, `${GAP_TEXT} two\nthree\n`);
});

test.serial('reading: a reader that continues within a line gets only the later parts', async (t) => {
  const path = logOf([{ ...out(1, 'a'), full: false }, out(2, 'b')]);
  t.is((await read(path, { sinceNs: nsOf(2) })).stdout, 'ab\n');
  t.is((await read(path, { sinceNs: nsOf(2), cutsLines: true })).stdout, 'b\n');
});

test.serial('reading: a node sends empty messages while it finds no line', async (t) => {
  const path = logOf(Array.from({ length: 600 }, (_all, ms) => out(ms, 'x'.repeat(8 * KIB))));
  for (const opts of [{ sinceNs: nsOf(1_000) }, { stdout: false }, { stdout: false, tail: 600 }]) {
    const messages = await Array.fromAsync(inMessages(batchesOf(path, opts)));
    t.true(messages.length >= 2 && messages.every(({ records }) => records.length === 0));
  }
});
