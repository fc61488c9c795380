/**
 * `npm test [-- [--verbose] [--budgets] [--units | --machine] [PATH…]]`: runs all tests outside test/{release,explore,vm}, or those in these
 * files and folders. A machine that cannot run containers runs the others, and says what it has left out.
 */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { whyNoContainers } from '#deploy/local/requirements.ts';
import { FLAG, readArguments, refuse, setUp } from './command.ts';
import { REPO, readFiles, type SourceFile } from './files.ts';
import { countTests, isInNpmTest, jobsOf, needsMachine } from './jobs.ts';
import { linuxFiles } from './reach.ts';
import { budgetLines, closingLines, type NotRun } from './report.ts';
import { runJobs } from './run-job.ts';

const { flags: opts, words: paths } = readArguments({
  verbose: FLAG,
  budgets: FLAG,
  units: FLAG,
  machine: FLAG,
});
const all = readFiles('*.test.ts');

function chosenFiles(): SourceFile[] {
  const named = paths.length === 0 ? all.filter(isInNpmTest) : paths.flatMap(filesAt);
  return [...new Set(named)].filter((file) => (needsMachine(file) ? !opts.units : !opts.machine));
}

function filesAt(given: string): SourceFile[] {
  const wanted = relative(REPO, resolve(given));
  const found = all.filter(({ path }) => path === wanted || path.startsWith(`${wanted}/`));
  return found.length > 0
    ? found
    : refuse(`no tests in ${given}: expected a file named *.test.ts, or a folder with such files`);
}

const BROWSER = '/usr/bin/chromium';
const NO_BROWSER = `Missing: ${BROWSER}. Ubuntu has Chromium only as a snap: install Chrome, and link it there.`;

function lacksBrowser({ text }: SourceFile): boolean {
  return text.includes('/console/browser.ts') && !existsSync(BROWSER);
}

function notRunOf(files: readonly SourceFile[], reason: string): NotRun {
  const tests = files.reduce((sum, file) => sum + countTests(file), 0);
  return { files: files.length, tests, reason, isFailure: process.env['CI'] === 'true' };
}

const chosen = chosenFiles();
const ofLinux = process.platform === 'linux' ? undefined : linuxFiles(readFiles('*.ts'));
const forMachine = chosen.filter((file) => needsMachine(file) || ofLinux?.has(file.path));
const refusal = forMachine.length > 0 ? await whyNoContainers() : undefined;
const isolates = forMachine.length > 0 && refusal === undefined;
if (refusal !== undefined)
  console.log(`${refusal}\nRunning the tests that need no ${ofLinux ? 'Linux' : 'privileges'}.`);
if (isolates) {
  setUp('--test');
  // In a fresh clone, each daemon of the first jobs would fill the cache of modules.
  execFileSync(process.execPath, ['--no-warnings', join(REPO, 'deploy/bin/strip-types.mjs')]);
}
const leftOut = isolates ? forMachine.filter(lacksBrowser) : forMachine;
const runnable = chosen.filter((file) => !leftOut.includes(file));
const jobs = jobsOf(runnable, all, { hasOnePair: true });
const results = await runJobs(jobs, { isolates, verbose: opts.verbose });
const notRun = leftOut.length === 0 ? undefined : notRunOf(leftOut, refusal ?? NO_BROWSER);
const budgets = opts.budgets ? budgetLines(results) : [];
console.log([...budgets, ...closingLines(results, performance.now(), { notRun })].join('\n'));
process.exitCode = results.some(({ failed }) => failed > 0) || notRun?.isFailure ? 1 : 0;
