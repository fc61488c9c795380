/**
 * `npm run test:release [-- [--list] [--again] [--shard I/N] [--save-durations] [PART…]]`: runs the named parts, or all, in one
 * queue. `--shard` divides their jobs into N shards of about equal duration, and runs the I-th.
 * Jobs that have passed with these files are left out, unless `--again` is given. `--list` and `--save-durations` run nothing.
 */
import { availableParallelism } from 'node:os';
import { whyNoContainers } from '#deploy/local/requirements.ts';
import { FLAG, readArguments, refuse, setUp } from './command.ts';
import {
  DURATIONS_TABLE,
  readCommittedDurations,
  readDurations,
  recordDuration,
  saveDurations,
} from './durations.ts';
import { readFiles } from './files.ts';
import { prepared } from './prepare.ts';
import { queueMs } from './queue.ts';
import { type ReleaseJob, releaseJobs } from './release-jobs.ts';
import { PARTS, type Part } from './release-parts.ts';
import { currentState, type Outcome, ReleaseRecord } from './release-record.ts';
import { closingLines, type JobResult } from './report.ts';
import { CAPACITY, runJobs } from './run-job.ts';
import { namesInShard, parseShard, SHARDS_MAX, type Shard, shardLine } from './shards.ts';

const { flags, words } = readArguments({
  list: FLAG,
  again: FLAG,
  shard: { type: 'string' },
  'save-durations': FLAG,
  verbose: FLAG,
});
const parts = words.length === 0 ? PARTS : words.map(partNamed);
const shard = flags.shard === undefined ? undefined : shardNamed(flags.shard);
const modules = readFiles('*.ts');
const all = releaseJobs(modules, readDurations());
const chosen = shard ? jobsOfShard(shard) : ofParts(all);
const state = currentState();
const record = new ReleaseRecord(state);

function partNamed(name: string): Part {
  const names = PARTS.map((part) => part.name).join(', ');
  return (
    PARTS.find((part) => part.name === name) ?? refuse(`there is no part ${name}: expected one of ${names}`)
  );
}

function shardNamed(text: string): Shard {
  if (flags['save-durations']) refuse('--save-durations writes the durations of all jobs: remove --shard');
  return (
    parseShard(text) ??
    refuse(
      `there is no shard ${text}: expected I/N, such as 1/8, with I from 1 to N and N up to ${SHARDS_MAX}`,
    )
  );
}

function ofParts(jobs: readonly ReleaseJob[]): ReleaseJob[] {
  return jobs.filter(({ part }) => parts.includes(part));
}

/** With this machine's own measurements, two shards could disagree about a job, and neither would run it. */
function jobsOfShard(wanted: Shard): ReleaseJob[] {
  const names = namesInShard(ofParts(releaseJobs(modules, readCommittedDurations())), wanted);
  return all.filter(({ name }) => names.has(name));
}

function having(jobs: readonly ReleaseJob[], ...outcomes: readonly Outcome[]): ReleaseJob[] {
  return jobs.filter((job) => outcomes.includes(record.outcomeOf(job)));
}

function partLines(part: Part): string[] {
  const jobs = chosen.filter((job) => job.part === part);
  if (jobs.length === 0) return [];
  const worst = (['failed', 'unsteady', 'open'] as const).find((outcome) => having(jobs, outcome).length > 0);
  return [
    `  ${part.name.padEnd(16)}${(worst ?? 'passed').padEnd(10)}${having(jobs, 'passed').length} of ${jobs.length} jobs`,
  ];
}

function predictionLine(jobs: readonly ReleaseJob[]): string {
  const cpuMs = jobs.reduce((sum, job) => sum + job.cpuMs, 0);
  const wallMs = Math.max(queueMs(jobs, CAPACITY), cpuMs / availableParallelism());
  const unmeasured = jobs.filter(({ source }) => source !== 'measured').length;
  return `Predicted: ${Math.ceil(wallMs / 60_000)} min, CPU ${Math.ceil(cpuMs / 60_000)} min. Unmeasured: ${unmeasured} of ${jobs.length} jobs.`;
}

function unmeasuredLines({ name, source, wallMs }: ReleaseJob): string[] {
  return source === 'measured' ? [] : [`Unmeasured, counted as ${wallMs / 1000} s: ${name}`];
}

function verdictLines(): string[] {
  const judged = shard ? chosen : all;
  const passed = having(judged, 'passed').length;
  return [
    ...having(judged, 'unsteady').map(({ name }) => `FAILED before it passed: ${name}`),
    shard
      ? shardLine(shard, { passed, own: chosen.length, all: all.length }, state.code)
      : `The release check has ${passed === all.length ? 'passed' : 'not passed'}: ${passed} of ${all.length} jobs have passed with the code ${state.code}.`,
  ];
}

function recordResult(job: ReleaseJob, result: JobResult): void {
  record.add(job, result.failed === 0 ? 'passed' : 'failed');
  if (result.failed === 0) recordDuration(job.name, result);
}

async function check(): Promise<void> {
  const refusal = await whyNoContainers();
  if (refusal !== undefined) refuse(refusal);
  setUp('--release');
  const due = flags.again ? chosen : having(chosen, 'open', 'failed');
  console.log(predictionLine(due));
  using stack = new DisposableStack();
  // Ctrl-C ends the process in runJobs().
  process.once('exit', () => stack.dispose());
  const ready = await prepared(due, ({ part }) => part.prepare ?? [], stack);
  const results = await runJobs(ready, {
    isolates: true,
    refusesSkips: true,
    verbose: flags.verbose,
    onResult: recordResult,
  });
  const failedChecks = due.length - ready.length;
  const closing = closingLines(results, performance.now(), { failedChecks });
  console.log([...parts.flatMap(partLines), ...closing, ...verdictLines()].join('\n'));
  process.exitCode = failedChecks === 0 && having(chosen, 'passed').length === chosen.length ? 0 : 1;
}

if (flags['save-durations']) {
  saveDurations(all);
  console.log(`Wrote ${DURATIONS_TABLE}.`);
} else if (flags.list) {
  const unmeasured = chosen.flatMap(unmeasuredLines).sort();
  console.log(
    [...unmeasured, ...parts.flatMap(partLines), predictionLine(chosen), ...verdictLines()].join('\n'),
  );
} else await check();
