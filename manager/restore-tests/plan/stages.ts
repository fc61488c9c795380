import { formatDurationOrDays, MINUTE_MS } from '#proto/base/duration.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { TEST_ACTIVITIES } from '#proto/text/restore-tests.ts';
import {
  type RestoreTest,
  type TestResult,
  type TestRun,
  verdictOfTest,
} from '#proto/types/volumes/restore-test.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { type JudgingTime, judgeRollout } from '../../orchestrator/rollout/judge.ts';
import { startPolicy } from '../../orchestrator/rollout/policies.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import { wantedTasksOf } from '../../orchestrator/volumes/operations/load-tasks.ts';
import { outcomeOf } from '../../orchestrator/volumes/operations/operation.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import type { Survey, Transition } from './begin.ts';
import { beginDownloads } from './begin.ts';
import { deploymentIdOf, deploymentOf } from './deployment.ts';
import { copyOfVolume } from './names.ts';
import { isRemoved, lastChanges, removalTransition } from './removal.ts';
import { putTest } from './requests.ts';
import type { Loads } from './room.ts';
import { whyDiskRunsOut } from './room.ts';
import type { Test } from './services.ts';
import { mountedVolumesOf, servicesToStart } from './services.ts';
import { checkSpecsOf, copyOfSpec, hostnameChanges } from './specs.ts';

/* Takes a test through its stages. Each transition is one transaction with the test's row, so a new leader continues it. */

export interface Facts extends JudgingTime {
  readonly loads: Loads;
  /** The stage `planning` waits for it. */
  readonly survey?: Survey | { readonly error: string } | undefined;
}

/** A success has no error. */
type End = Partial<Pick<TestResult, 'error' | 'logLines'>>;
/** Undefined while the stage goes on. */
type Outcome = Transition | End | undefined;

/** After this time, the test no longer waits for a node that is down. Its volumes are deleted when it returns. */
const REMOVAL_MS_MAX = 10 * MINUTE_MS;
const ERROR_CHARS_MAX = 2_000;

/** Returns the changes of the test's next transition; none while it waits. */
export function advance(view: StoreView, row: RestoreTest, facts: Facts): Change[] {
  const { id: stack, run } = row;
  if (run === undefined) return [];
  const test = { view, stack, run };
  const { nowMs } = facts;
  if (run.stage === 'removing') return remove(test, row, nowMs);
  const outcome = run.stage === 'waiting' ? awaitTurn(test, nowMs) : outcomeInTime(test, facts);
  if (outcome === undefined) return [];
  if ('run' in outcome) return [...outcome.changes, putTest({ ...row, run: outcome.run })];
  const last = resultOf(run, outcome, nowMs);
  if (run.isKept) {
    const { run: _, ...ended } = { ...row, lastCopy: last };
    return [
      putTest(
        last.error === undefined ? ended : { ...ended, run: { ...run, stage: 'removing', sinceMs: nowMs } },
      ),
    ];
  }
  const results = verdictOfTest(last) === 'passed' ? { last, lastSuccess: last } : { last };
  return [putTest({ ...row, ...results, run: { ...run, stage: 'removing', sinceMs: nowMs } })];
}

function resultOf(run: TestRun, { error, logLines = [] }: End, nowMs: number): TestResult {
  const { id, volumes, warnings, momentAtMs, sinceMs, checks } = run;
  return {
    ...{ id, volumes, warnings, logLines },
    endedAtMs: nowMs,
    tookMs: Math.max(0, nowMs - sinceMs),
    hasCheck: checks.length > 0,
    ...(momentAtMs !== undefined && { momentAtMs }),
    ...(error !== undefined && { error: error.slice(0, ERROR_CHARS_MAX).toWellFormed() }),
  };
}

/** One test runs at a time, so that no two count on the same room. */
function awaitTurn({ view, run }: Test, nowMs: number): Outcome {
  const isAhead = ({ run: other }: RestoreTest): boolean =>
    other !== undefined && (other.stage !== 'waiting' || other.sinceMs < run.sinceMs);
  if ([...view.restoreTests.all()].some(isAhead)) return undefined;
  return { run: { ...run, stage: 'planning', sinceMs: nowMs }, changes: [] };
}

function outcomeInTime(test: Test, facts: Facts): Outcome {
  const { sinceMs, timeoutMs, stage } = test.run;
  if (facts.nowMs >= sinceMs + timeoutMs)
    return {
      error: `it was still ${TEST_ACTIVITIES[stage]} at its timeout of ${formatDurationOrDays(timeoutMs)}`,
    };
  try {
    return outcomeOfStage(test, facts);
  } catch (error) {
    if (error instanceof ShoalError) return { error: error.message };
    throw error;
  }
}

function outcomeOfStage(test: Test, facts: Facts): Outcome {
  const { nowMs, loads, survey } = facts;
  const { stage } = test.run;
  if (stage === 'planning')
    return survey && ('error' in survey ? survey : beginDownloads(test, { ...survey, nowMs, loads }));
  const error = whyNotRestored(test) ?? whyDiskRunsOut(test, loads);
  if (error !== undefined) return { error };
  return stage === 'restoring' ? awaitDownloads(test, nowMs) : awaitDeployment(test, facts);
}

function whyNotRestored(test: Test): string | undefined {
  for (const name of test.run.volumes) {
    const row = test.view.volumes.get(copyOfVolume(test, name));
    if (row?.operation !== undefined) continue;
    const error =
      (row && outcomeOf(row, 'restore')?.error) ?? (row?.data ? undefined : 'its copy was removed');
    if (error !== undefined) return `volume ${name} was not restored: ${error}`;
  }
  return undefined;
}

/** Whether a volume is being downloaded, or a task has yet to load its dump. */
function isRestoring(test: Test): boolean {
  const { view, run } = test;
  return run.volumes
    .flatMap((name) => view.volumes.get(copyOfVolume(test, name)) ?? [])
    .some((row) => row.operation || (row.data?.pendingLoad && wantedTasksOf(view, [row]).length > 0));
}

function awaitDownloads(test: Test, nowMs: number): Outcome {
  if (isRestoring(test)) return undefined;
  const mounted = mountedVolumesOf(test);
  const unused = test.run.mounted.find((name) => !mounted.includes(name));
  if (unused !== undefined) return { error: `the stack has stopped using volume ${unused} during the test` };
  const services = servicesToStart(test);
  const run: TestRun = { ...test.run, stage: 'starting' };
  const specs = services.map((service) => copyOfSpec(test, service));
  const hostnames = services.flatMap((service) => hostnameChanges(test, service));
  return { run, changes: [...hostnames, deploymentOf({ ...test, run }, specs, nowMs)] };
}

function awaitDeployment(test: Test, time: JudgingTime): Outcome {
  const { view, run } = test;
  const status = view.deployments.get(deploymentIdOf(run))?.status;
  if (status === undefined || status.abortRequested)
    return { error: `the temporary stack ${run.copy} was removed or aborted` };
  const { result, failure } = status;
  if (failure !== undefined) {
    if (failure.task && failure.logLines === undefined && result === undefined) return undefined;
    const what = run.stage === 'checking' ? 'the check has failed' : 'a service does not start';
    return { error: `${what}: ${failure.message}`, logLines: failure.logLines ?? [] };
  }
  if (result !== 'succeeded' || isRestoring(test)) return undefined;
  return run.stage === 'checking' ? {} : awaitHealth(test, time);
}

/** The deployment may have ended before the dumps were loaded. */
function awaitHealth(test: Test, time: JudgingTime): Outcome {
  const verdicts = servicesOfStack(test.view, test.run.copy).map((service) => {
    const state = stateOf(test.view, service);
    return judgeRollout(state, startPolicy(state, test.run.sinceMs), time).verdict;
  });
  const failed = verdicts.find((verdict) => verdict?.result === 'failed');
  if (failed) return { error: `a service does not keep running: ${failed.cause?.message}` };
  if (verdicts.includes(undefined)) return undefined;
  if (test.run.checks.length === 0) return {};
  const run: TestRun = { ...test.run, stage: 'checking' };
  return { run, changes: [deploymentOf({ ...test, run }, checkSpecsOf(test), time.nowMs)] };
}

function remove(test: Test, { run: _, ...row }: RestoreTest, nowMs: number): Change[] {
  const { id, copy, sinceMs } = test.run;
  // Until its first object exists, another stack may take the name of a copy.
  if (test.run.isKept && test.run.volumes.length === 0) return [putTest(row)];
  const changes = removalTransition(test, nowMs);
  if (changes.length === 0 && isRemoved(test)) return [...lastChanges(test), putTest(row)];
  if (nowMs < sinceMs + REMOVAL_MS_MAX) return changes;
  const warning = `the temporary stack is not removed yet: see "shoal stack rm --volumes ${copy}"`;
  const last = row.last?.id === id && { last: { ...row.last, warnings: [...row.last.warnings, warning] } };
  return [...changes, ...lastChanges(test), putTest({ ...row, ...last })];
}
