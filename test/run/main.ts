/**
 * Runs the named suites in turn, also after one has failed. Then prints the time of each file, and the failed tests again,
 * because a long output is read from its end.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type FileTime, timesTable } from './times-table.ts';

const REPO = join(import.meta.dirname, '../..');
const AVA = join(REPO, 'node_modules/ava/entrypoints/cli.js');
/** Tests on the machine wait for half of their time. More files at once would only make daemons miss their timeouts. */
const MACHINE_FILES_AT_ONCE = Math.min(availableParallelism() + 1, 8);
/** The beginning of ava's line for a failed test, an uncaught exception or a timeout. */
const FAILURE = /^\s*(✘|Uncaught exception|Unhandled rejection)/;
/** The line with which ava begins its summary, which has the details of failed tests. */
const SUMMARY = /^\s*─$/;
const DETAIL_LINES_MAX = 40;

const UNITS = [
  'test/*.test.ts',
  'test/unit/**',
  'test/sim/**',
  'test/conformance/**',
  'manager/raft/test/**',
];
/** Files that kill processes at random moments, as often as SHOAL_TEST_KILLS says. */
const RANDOM_KILLS = [
  'test/e2e/buildkit.test.ts',
  'test/integration/agent/reliability/kills.test.ts',
  'test/integration/manager/consensus/kill.test.ts',
];

/** Each suite returns the lines that name its failures. */
const SUITES: Readonly<Record<string, () => Promise<string[]>>> = {
  units: () => runAva(UNITS),
  machine: () => runFiles([...filesIn('test/e2e'), ...filesIn('test/integration')], MACHINE_FILES_AT_ONCE),
  release: () => runFiles([...filesIn('test/release'), ...RANDOM_KILLS, ...sizedFiles()], 1),
};

/** Returns the files that have more tests or larger ones before a release (test/support/suite.ts). */
function sizedFiles(): string[] {
  return filesIn('test').filter((file) =>
    readFileSync(join(REPO, file), 'utf8').includes("/support/suite.ts';"),
  );
}

function filesIn(folder: string): string[] {
  return globSync(`${folder}/**/*.test.ts`, { cwd: REPO }).sort();
}

/** Runs several files at once, and the tests of each in turn. Each file gets its own ava, whose `--serial` allows only one file. */
async function runFiles(files: readonly string[], atOnce: number): Promise<string[]> {
  const waiting = files.values();
  const failures: string[] = [];
  const runWaiting = async (): Promise<void> => {
    for (const file of waiting) {
      const output = [file];
      failures.push(...(await runAva(['--serial', file], (line) => output.push(line))));
      console.log(output.join('\n'));
    }
  };
  await Promise.all(Array.from({ length: atOnce }, runWaiting));
  return failures;
}

async function runAva(
  args: readonly string[],
  print: (line: string) => void = console.log,
): Promise<string[]> {
  const env = { ...process.env, SHOAL_TEST_TIMES: timesFile };
  const ava = spawn(process.execPath, [AVA, ...args], {
    cwd: REPO,
    env,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = once(ava, 'close');
  const lines: string[] = [];
  for await (const line of createInterface(ava.stdout)) {
    print(line);
    lines.push(line);
  }
  const [code, signal] = await ended;
  if (code === 0) return [];
  return [`failed (${signal ?? `exit code ${code}`}): ava ${args.join(' ')}`, ...failuresIn(lines)];
}

/** Returns the lines of ava's output that name failures, and the first details. */
function failuresIn(lines: readonly string[]): string[] {
  const summaryAt = lines.findIndex((line) => SUMMARY.test(line));
  const details = summaryAt < 0 ? [] : lines.slice(summaryAt + 1).filter((line) => line.trim() !== '');
  return [...lines.filter((line) => FAILURE.test(line)), ...details.slice(0, DETAIL_LINES_MAX)];
}

function runSuite(name: string): Promise<string[]> {
  const known = Object.keys(SUITES).join(', ');
  return SUITES[name]?.() ?? Promise.resolve([`there is no suite ${name}: expected one of ${known}`]);
}

function readTimes(): FileTime[] {
  const lines = readFileSync(timesFile, 'utf8').split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line) as FileTime);
}

const folder = mkdtempSync(join(tmpdir(), 'shoal-test-times-'));
process.on('exit', () => rmSync(folder, { recursive: true }));
// Without a handler, Ctrl-C would leave the folder behind.
process.on('SIGINT', () => process.exit(130));
const timesFile = join(folder, 'times');
writeFileSync(timesFile, '');
const failures: string[] = [];
for (const suite of process.argv.slice(2)) failures.push(...(await runSuite(suite)));
console.log([...timesTable(readTimes()), ...failures].join('\n'));
process.exitCode = failures.length === 0 ? 0 : 1;
