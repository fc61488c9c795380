import test from 'ava';
import { closingLines, countsOf, type JobResult } from '../../../run/report.ts';

const PASSED: JobResult = {
  job: { name: 'slow', files: [], budgetMs: 1_000 },
  ...{ output: '', wallMs: 0, cpuMs: 3_000, passed: 5, failed: 0, skipped: 1 },
};

test('counts: tests that a failed hook has prevented, and a job that ends without figures, count as failed', (t) => {
  const figures = { selectedTests: 5, passedTests: 1, skippedTests: 1 };
  t.deepEqual(countsOf(figures, false), { passed: 1, failed: 3, skipped: 1 });
  t.is(countsOf({ selectedTests: 1, passedTests: 1 }, false).failed, 1);
  t.is(countsOf({}, false).failed, 1);
});

test('closing lines: name a job over its budget, which is no failure', (t) => {
  const lines = closingLines([PASSED], 0);
  t.regex(lines[0] ?? '', /budget of 1 s .*: slow \(3 s\)/);
  t.is(lines.at(-1), '5 passed, 0 failed, 1 skipped');
});

test('closing lines: tests that could not run count as skipped, and in CI as failed', (t) => {
  const notRun = { files: 2, tests: 7, reason: 'no root', isFailure: false };
  t.deepEqual(closingLines([PASSED], 0, { notRun }).slice(-3), [
    'no root',
    'Not run for that reason: at least 7 tests in 2 files.',
    '5 passed, 0 failed, 8 skipped',
  ]);
  const inCi = closingLines([PASSED], 0, { notRun: { ...notRun, isFailure: true } });
  t.is(inCi.at(-1), '5 passed, 7 failed, 1 skipped');
});
