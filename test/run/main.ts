/**
 * Runs the named suites in turn, also after one has failed. Then prints the time of each file, and the failed tests again,
 * because a long output is read from its end.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type FileTime, timesTable } from './times-table.ts';

const REPO = join(import.meta.dirname, '../..');
const AVA = join(REPO, 'node_modules/ava/entrypoints/cli.js');
/** Tests on the machine wait for half of their time. More files at once would only make daemons miss their timeouts. */
const MACHINE_FILES_AT_ONCE = Math.min(availableParallelism() + 1, 8);
/** The mark with which ava begins the line of a failed test, an uncaught exception or a timeout. */
const FAILURE = /^\s*(✘|Uncaught exception|Unhandled rejection)/;

/** Files that kill processes at random moments, as often as SHOAL_TEST_KILLS says. */
const RANDOM_KILLS = [
  'test/e2e/buildkit.test.ts',
  'test/integration/agent/reliability/kills.test.ts',
  'test/integration/manager/consensus/kill.test.ts',
];

/** The arguments of ava for each suite. */
const SUITES: Readonly<Record<string, readonly string[]>> = {
  units: ['test/*.test.ts', 'test/unit/**', 'test/sim/**', 'test/conformance/**', 'manager/raft/test/**'],
  machine: ['--serial', `--concurrency=${MACHINE_FILES_AT_ONCE}`, 'test/e2e/**', 'test/integration/**'],
  release: ['--serial', '--concurrency=1', 'test/release/**', ...RANDOM_KILLS],
};

/** Runs a suite and returns the lines that name its failures. */
async function run(suite: string, timesFile: string): Promise<string[]> {
  const args = SUITES[suite];
  if (args === undefined) return [`there is no suite ${suite}: expected ${Object.keys(SUITES).join(', ')}`];
  const env = { ...process.env, SHOAL_TEST_TIMES: timesFile };
  const ava = spawn(process.execPath, [AVA, ...args], {
    cwd: REPO,
    env,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = once(ava, 'close');
  const failures: string[] = [];
  for await (const line of createInterface(ava.stdout)) {
    console.log(line);
    if (FAILURE.test(line)) failures.push(line);
  }
  const [code, signal] = await ended;
  return code === 0 ? [] : [`the suite ${suite} failed (${signal ?? `exit code ${code}`}):`, ...failures];
}

function readTimes(file: string): FileTime[] {
  const lines = readFileSync(file, 'utf8').split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line) as FileTime);
}

const folder = mkdtempSync(join(tmpdir(), 'shoal-test-times-'));
process.on('exit', () => rmSync(folder, { recursive: true }));
// Without a handler, Ctrl-C would leave the folder behind.
process.on('SIGINT', () => process.exit(130));
const timesFile = join(folder, 'times');
writeFileSync(timesFile, '');
const failures: string[] = [];
for (const suite of process.argv.slice(2)) failures.push(...(await run(suite, timesFile)));
console.log([...timesTable(readTimes(timesFile)), ...failures].join('\n'));
process.exitCode = failures.length === 0 ? 0 : 1;
