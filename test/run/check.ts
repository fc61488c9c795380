/**
 * `npm run check`: the static checks and the tests of the whole repository, such as tidy. `--static` leaves those to `npm test`.
 * `npm run quick [-- COMMIT]`: the same for the changes since a commit, by default HEAD, and the unit tests that they reach.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { runChecks } from './checks.ts';
import { readArguments, refuse } from './command.ts';
import { git, REPO, readFiles } from './files.ts';
import { isRepositoryTest, isUnitTest, jobsOf } from './jobs.ts';
import { reachedFiles } from './reach.ts';
import { closingLines } from './report.ts';
import { runJobs } from './run-job.ts';

const { flags: opts, words } = readArguments('changed', 'static');

function changedSince(commit: string): string[] {
  try {
    const changed = git('diff', '--name-only', '--no-renames', '--end-of-options', commit, '--');
    return [...changed, ...git('ls-files', '--others', '--exclude-standard')];
  } catch {
    return refuse(`cannot compare with ${commit}: expected a commit, such as HEAD~1 or main`);
  }
}

const changed = opts.changed ? changedSince(words[0] ?? 'HEAD') : [];
const files = readFiles('*.ts', '*.mjs');
const units = reachedFiles(files, changed).filter(isUnitTest);
if (opts.changed)
  console.log(`Changed files: ${changed.length}. Files of unit tests that they reach: ${units.length}.`);
const [failedChecks, results] = await Promise.all([
  runChecks(opts.changed ? changed.filter((path) => existsSync(join(REPO, path))) : ['.']),
  runJobs(jobsOf(opts.static ? [] : [...files.filter(isRepositoryTest), ...units]), { isolates: false }),
]);
const failures = failedChecks.map((name) => `FAILED ${name}`);
const closing = opts.static
  ? []
  : closingLines(results, performance.now(), { failedChecks: failures.length });
for (const line of [...failures, ...closing]) console.log(line);
process.exitCode = failures.length > 0 || results.some(({ failed }) => failed > 0) ? 1 : 0;
