import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { appendFile, rename } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import type { LogOpts } from '#agent/core/engine.ts';
import { parseRecords } from '#agent/core/logs/format.ts';
import { GAP_TEXT } from '#agent/core/logs/gaps.ts';
import { LineParser } from '#agent/core/logs/kept/search/line-parser.ts';
import { followLog, readLog } from '#agent/core/logs/reader.ts';
import { rotateIfLarge } from '#agent/core/logs/rotation.ts';
import { logOptions } from '#proto/logs/options.ts';

let folder: string;

test.beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'shoal-test-logs-'));
});

test.afterEach.always(() => rmSync(folder, { recursive: true }));

const line = (second: number, text: string, stream = 'stdout', flag = 'F') =>
  `2026-11-21T09:17:${String(second).padStart(2, '0')}.000000005+00:00 ${stream} ${flag} ${text}\n`;

const nanosecondsOf = (at: string): bigint => Temporal.Instant.from(at).epochNanoseconds;
const parseRecord = (text: string) => parseRecords(Buffer.from(text))[0];

const ENDED = AbortSignal.abort();
const ALL: LogOpts = { stdout: true, stderr: true, follow: false };

async function read(opts: Partial<LogOpts> = {}): Promise<string> {
  let text = '';
  const never = new AbortController().signal;
  for await (const records of readLog(join(folder, 'log'), { ...ALL, ...opts }, ENDED, never))
    for (const { data } of records) text += data.toString();
  return text;
}

test.serial(
  'log records: complete lines get their newline back, partial ones do not; invalid text is ignored',
  (t) => {
    t.deepEqual(parseRecord(line(1, 'a b')), {
      stream: 'stdout',
      full: true,
      at: '2026-11-21T09:17:01.000000005Z',
      data: Buffer.from('a b\n'),
    });
    t.is(parseRecord(line(1, 'part', 'stderr', 'P'))?.data.toString(), 'part');
    t.is(parseRecord(line(1, ''))?.data.toString(), '\n');
    for (const torn of [
      '',
      '2026',
      '2026-11-21T09:17:01.000000005+00:00 stdo',
      line(1, 'x', 'stdin').trimEnd(),
    ])
      t.is(parseRecord(`${torn}\n`), undefined, torn);
  },
);

test.serial('reading: begins with rotated files; filters by stream, time and tail', async (t) => {
  writeFileSync(join(folder, 'log.2'), line(1, 'one'));
  writeFileSync(join(folder, 'log.1'), line(2, 'two', 'stderr'));
  writeFileSync(join(folder, 'log'), line(3, 'three') + line(4, 'four'));
  t.is(await read(), 'one\ntwo\nthree\nfour\n');
  t.is(await read({ stderr: false }), 'one\nthree\nfour\n');
  t.is(await read({ tail: 2 }), 'three\nfour\n');
  t.is(await read({ tail: 3 }), 'two\nthree\nfour\n');
  t.is(await read({ tail: 2, stderr: false }), 'three\nfour\n');
  t.is(await read({ tail: 3, stderr: false }), 'three\nfour\n', 'the tail counts both streams');
  t.is(await read({ tail: 0 }), '');
  t.is(await read({ sinceNs: nanosecondsOf('2026-11-21T09:17:03Z') }), 'three\nfour\n');
  t.is(await read({ untilNs: nanosecondsOf('2026-11-21T09:17:03Z') }), 'one\ntwo\n');
});

test.serial('reading: an unfinished last line counts as a line', async (t) => {
  for (const file of ['log.1', 'log.2']) rmSync(join(folder, file), { force: true });
  writeFileSync(join(folder, 'log'), line(1, 'one') + line(2, 'two') + line(3, 'half', 'stdout', 'P'));
  t.is(await read({ tail: 1 }), 'half');
  t.is(await read({ tail: 2 }), 'two\nhalf');
});

test.serial('reading: the pieces of a line lie around other lines, the tail has all of them', async (t) => {
  const records = [
    line(1, 'one'),
    line(2, 'half ', 'stdout', 'P'),
    line(3, 'error', 'stderr'),
    line(4, 'whole'),
  ];
  writeFileSync(join(folder, 'log'), records.join(''));
  t.is(await read({ tail: 1 }), 'half whole\n');
  t.is(await read({ tail: 2 }), 'half error\nwhole\n');
});

test.serial('reading: the last line has megabytes, the tail has all of it', async (t) => {
  const piece = line(2, 'x'.repeat(8192), 'stdout', 'P');
  writeFileSync(
    join(folder, 'log'),
    line(1, 'one') + piece.repeat(256) + line(3, 'error', 'stderr') + line(4, ''),
  );
  t.is((await read({ tail: 1 })).length, 256 * 8192 + 1);
});

test.serial('reading: a record follows one that a crash cut off, is read with its own time', async (t) => {
  writeFileSync(join(folder, 'log'), `${line(1, 'one')}2026-11\0\0${line(3, 'three')}`);
  t.is(await read({ sinceNs: nanosecondsOf('2026-11-21T09:17:02Z') }), `${GAP_TEXT} three\n`);
});

test.serial('reading: the tail of a large file is exact', async (t) => {
  const lines = Array.from({ length: 40_000 }, (_all, index) => line(5, `line ${index}`));
  writeFileSync(join(folder, 'log'), lines.join(''));
  t.is(await read({ tail: 2 }), 'line 39998\nline 39999\n');
  t.is((await read({ tail: 39_000 })).split('\n')[0], 'line 1000');
});

test.serial('reading: a missing file gives no output', async (t) => {
  t.is(await read(), '');
  t.is(await read({ follow: true }), '');
});

test.serial('following: continues through a rotation until the log ends', async (t) => {
  const path = join(folder, 'log');
  writeFileSync(path, line(1, 'one'));
  const ended = new AbortController();
  const got: string[] = [];
  for await (const [record] of readLog(
    path,
    { ...ALL, follow: true },
    ended.signal,
    new AbortController().signal,
  )) {
    if (record === undefined) continue;
    got.push(record.data.toString().trim());
    if (got.length === 1) await appendFile(path, line(2, 'two'));
    if (got.length === 2) {
      await rename(path, `${path}.1`);
      await appendFile(`${path}.1`, line(3, 'three'));
      await appendFile(path, line(4, 'four'));
    }
    if (got.length === 4) ended.abort();
  }
  t.deepEqual(got, ['one', 'two', 'three', 'four']);
});

test.serial(
  'rotation: files are renumbered, the oldest is deleted, the writer opens a new file',
  async (t) => {
    const path = join(folder, 'log');
    const settings = { driver: 'json-file', bytesMax: 100, filesMax: 3 } as const;
    let reopened = 0;
    for (const name of ['first', 'second', 'third', 'fourth']) {
      writeFileSync(path, name + 'x'.repeat(100));
      t.true(await rotateIfLarge(path, settings, { reopen: () => (reopened += 1) }));
      writeFileSync(path, '');
    }
    t.is(reopened, 4);
    t.deepEqual(readdirSync(folder).sort(), ['log', 'log.1', 'log.2']);
    t.true(readFileSync(`${path}.1`, 'utf8').startsWith('fourth'));
    t.true(readFileSync(`${path}.2`, 'utf8').startsWith('third'));
    t.false(await rotateIfLarge(path, settings, { reopen: () => t.fail('it is small') }));
  },
);

test.serial('rotation: a file far above its limit is reduced to its last lines', async (t) => {
  const path = join(folder, 'log');
  writeFileSync(path, Array.from({ length: 1000 }, (_all, index) => `line ${index}\n`).join(''));
  await rotateIfLarge(path, { driver: 'json-file', bytesMax: 100, filesMax: 2 });
  const kept = readFileSync(`${path}.1`, 'utf8');
  t.true(kept.length <= 100);
  t.true(kept.startsWith('line ') && kept.endsWith('line 999\n'));
});

test.serial('rotation: a file far above its limit takes the room of older files', async (t) => {
  const path = join(folder, 'log');
  const texts = Array.from({ length: 200 }, (_all, index) => String(index).padStart(3, '0'));
  const settings = { driver: 'local', bytesMax: line(1, '000').length * 10, filesMax: 5 } as const;
  const keptAfter = async (from: number, to: number): Promise<string[]> => {
    writeFileSync(
      path,
      texts
        .slice(from, to)
        .map((text) => line(1, text))
        .join(''),
    );
    await rotateIfLarge(path, settings);
    return (await read()).trimEnd().split('\n');
  };
  t.deepEqual(await keptAfter(0, 11), texts.slice(0, 11));
  t.deepEqual(await keptAfter(11, 75), texts.slice(0, 75));
  // The first line after a cut is dropped, because it is usually incomplete.
  t.deepEqual(await keptAfter(75, 90), texts.slice(51, 90));
  t.deepEqual(await keptAfter(90, 200), texts.slice(161));
});

test.serial('log options: sizes and counts are parsed; each driver has its own defaults', (t) => {
  const of = (Type: string, Config: Record<string, string> = {}) =>
    logOptions({ LogConfig: { Type, Config } });
  t.deepEqual(of('json-file'), { driver: 'json-file', filesMax: 1 });
  t.deepEqual(of('json-file', { 'max-size': '10k', 'max-file': '3' }), {
    driver: 'json-file',
    filesMax: 3,
    bytesMax: 10_240,
  });
  t.deepEqual(of('local'), { driver: 'local', filesMax: 5, bytesMax: 20 * 1024 * 1024 });
  t.is(of('none').driver, 'none');
  t.throws(() => of('json-file', { 'max-size': 'much' }), { message: /invalid size/ });
  t.throws(() => of('json-file', { 'max-file': '0' }), { message: /max-file/ });
});

test.serial('follow: a slow reader gets every file that is rotated meanwhile, once', async (t) => {
  const path = join(folder, 'log');
  const writeAndRotate = async (...seconds: number[]): Promise<void> => {
    writeFileSync(path, seconds.map((second) => line(second, String(second))).join(''));
    await rotateIfLarge(path, { driver: 'local', bytesMax: 60, filesMax: 9 });
  };
  await writeAndRotate(1, 2);
  await writeAndRotate(3, 4);
  const seen: number[] = [];
  for await (const { data } of followLog(path, 0, ENDED, new AbortController().signal)) {
    seen.push(Number(data.toString()));
    if (seen.length === 1) await writeAndRotate(5, 6);
    if (seen.length === 3) writeFileSync(path, line(7, '7'));
    // Rotation replaces the open file by a copy of its last line.
    if (seen.length === 7) {
      await writeAndRotate(7, 8, 9);
      await writeAndRotate(10, 11);
    }
  }
  t.deepEqual(seen, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11]);
});

test.serial(
  'log gaps: both readers mark a record that was truncated at any byte, and keep the next',
  async (t) => {
    const torn = line(2, 'two');
    for (let length = 1; length < torn.length; length++) {
      const before = line(1, 'one') + torn.slice(0, length);
      writeFileSync(join(folder, 'log'), before);
      t.is(await read(), `one\n${GAP_TEXT}\n`);
      const whole = Buffer.from(before + line(9, 'nine'));
      writeFileSync(join(folder, 'log'), whole);
      const text = await read();
      t.regex(text.replace(GAP_TEXT, 'GAP'), /^one\n(t?w?o? )?GAP nine\n$/);
      const searched = new LineParser().push(whole, () => true);
      t.is(searched.map(({ bytes }) => `${bytes}\n`).join(''), text);
    }
  },
);

test.serial('log gaps: a container may print a log file', async (t) => {
  writeFileSync(join(folder, 'log'), line(2, line(1, 'één').trimEnd()));
  t.is(await read(), line(1, 'één'));
});
