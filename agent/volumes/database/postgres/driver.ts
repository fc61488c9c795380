import { chmod, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { refused } from '#proto/base/errors.ts';
import { entryNames } from '../../../core/linux/files/maybe-read.ts';
import { pathInRoot } from '../../../core/linux/files/root-path.ts';
import { syncFileSystem } from '../../../core/linux/sys.ts';
import type { Segment } from '../follower/plan/chain.ts';
import type { LogDriver, RunProgram } from '../log-driver.ts';
import { dataPlaceOf, mountsOf } from '../replay/copy-paths.ts';
import {
  type DatabaseCopy,
  LogDamageError,
  type ReplayJob,
  type ReplayResult,
  TargetBeforeCopyError,
} from '../replay/replay-log.ts';
import { POSTGRES } from '../source/postgres/postgres.ts';
import { wordsOf } from '../source/task-programs.ts';
import { type CopyFacts, isPastLog, judgeCopy, judgeLog, type Stretch, type Verdict } from './plan/check.ts';
import { type Control, formatTime, parseControl, parseWalk, type Walk } from './plan/outputs.ts';
import {
  formatPosition,
  gapIn,
  lastCompletedIn,
  parsePosition,
  segmentAt,
  startOf,
  timelineOf,
} from './plan/positions.ts';
import * as scripts from './scripts.ts';
import { dataBytesIn, lengthAt, readableFilesIn, segmentsIn } from './segments.ts';

/** Under load, the follower is a few milliseconds behind. Each attempt takes longer than that. */
const CATCH_UP_ATTEMPTS_MAX = 10;

export function postgresDriver(run: RunProgram): LogDriver {
  return {
    follower: ({ chainId, port, password }, address) => ({
      argv: scripts.followCommand(chainId, address, port),
      env: scripts.ENVIRONMENT,
      logPath: scripts.LOG_PATH,
      secrets: [`PGPASSWORD=${password}`],
    }),
    async catchUp({ chainId, port }, address, runBeside) {
      let wanted: bigint | undefined;
      for (let attempt = 0; attempt < CATCH_UP_ATTEMPTS_MAX; attempt++) {
        const output = await runBeside(scripts.positionsCommand(chainId, address, port));
        const [server, follower] = (output.match(/(?<=\|)[0-9A-F]+\/[0-9A-F]+(?=\|)/g) ?? []).map(
          parsePosition,
        );
        wanted ??= server;
        if (wanted === undefined || follower === undefined) return false;
        if (follower >= wanted) return true;
      }
      return false;
    },
    lastCompleted: async ({ chainId, port }, address, runBeside) =>
      lastCompletedIn(await runBeside(scripts.positionsCommand(chainId, address, port))),
    gapIn: (segments, first) =>
      gapIn(
        segments,
        first,
        segments.reduce((most, { bytes }) => Math.max(most, bytes), 1),
      ),
    async neededFrom(copy, signal) {
      const output = await runOn({ ...copy, signal }, scripts.controlCommand(copy.dataPath), run);
      return controlIn(output).redoSegment;
    },
    replay: (job) => replay(job, run),
    tidy,
  };
}

async function replay(job: ReplayJob, run: RunProgram): Promise<ReplayResult> {
  // The files belong to the follower's user, and the programs run as the owner of the data.
  for (const file of await readableFilesIn(job.logPath)) await chmod(join(job.logPath, file), 0o644);
  await chmod(job.logPath, 0o755);
  const segments = await segmentsIn(job.logPath);
  const { verdict, control } = await check(job, segments, run);
  if (verdict.kind === 'damage') throw new LogDamageError(verdict.segment, verdict.problem);
  if (verdict.kind === 'too-new') throw new TargetBeforeCopyError(job.untilMs ?? 0);
  await job.beforeChange?.();
  job.signal.throwIfAborted();
  if (verdict.kind === 'replay') await recover(job, { ...control, ...verdict, segments }, run);
  await tidy(job);
  return verdict.kind === 'replay' && verdict.asOfMs !== undefined ? { asOfMs: verdict.asOfMs } : {};
}

async function recover(
  job: ReplayJob,
  course: Control & Extract<Verdict, { kind: 'replay' }> & { readonly segments: readonly Segment[] },
  run: RunProgram,
): Promise<void> {
  const { redoSegment, segmentBytes, segments, target, isInclusive } = course;
  const lastSegment = segments.findLast(({ bytes }) => bytes === segmentBytes)?.name ?? '';
  const start = startOf(redoSegment, segmentBytes);
  const onOutput = (text: string): void => {
    const [, name] = /restored log file "([0-9A-F]{24})"/.exec(text) ?? [];
    if (name === undefined) return;
    const copiedBytes = Math.max(0, Number(startOf(name, segmentBytes) - start));
    job.onProgress?.({ copiedBytes, totalBytes: Number(target - start) });
  };
  const recovery = {
    dataPath: job.dataPath,
    lastSegment,
    segmentBytes,
    target: formatPosition(target),
    isInclusive,
  };
  await runOn({ ...job, onOutput }, scripts.recoverCommand(recovery), run, 'writable');
}

async function check(
  job: ReplayJob,
  segments: readonly Segment[],
  run: RunProgram,
): Promise<{ verdict: Verdict; control: Control }> {
  const { untilMs } = job;
  const output = await runOn(job, scripts.copyWalkCommand(job.dataPath, timeOf(job)), run);
  const control = controlIn(output);
  if (isPastLog(control, segments)) return { verdict: { kind: 'skip' }, control };
  const own = walkIn(output, control);
  const last = own.last ?? own.later;
  if (last === undefined)
    throw refused(`the copy of the database lacks its last checkpoint, in segment ${control.redoSegment}`);
  const facts = { control, own: { ...own, last }, segments, untilMs };
  const next = judgeCopy(facts);
  return { verdict: next.kind === 'walk' ? await checkLog(job, facts, next, run) : next, control };
}

async function checkLog(
  job: ReplayJob,
  copy: CopyFacts,
  stretch: Stretch,
  run: RunProgram,
): Promise<Verdict> {
  const { from, first, last } = stretch;
  const { segmentBytes } = copy.control;
  const command = scripts.logWalkCommand(formatPosition(from.position), first.name, last.name, timeOf(job));
  const walk = walkIn(await runOn(job, command, run), copy.control);
  const dataEnd = startOf(last.name, segmentBytes) + BigInt(await dataBytesIn(join(job.logPath, last.file)));
  const failedAt = walk.stop?.kind === 'checksum' ? walk.stop.position : undefined;
  const failedIn = failedAt && segmentAt(failedAt, timelineOf(last.name), segmentBytes);
  const file = copy.segments.find(({ name }) => name === failedIn)?.file;
  const failedBytes =
    failedAt && file ? await lengthAt(join(job.logPath, file), Number(failedAt % BigInt(segmentBytes))) : 0;
  return judgeLog(copy, stretch, { walk, dataEnd, failedBytes, checksTail: job.checksTail === true });
}

function timeOf({ untilMs }: ReplayJob): string {
  return untilMs === undefined ? '' : formatTime(untilMs);
}

function controlIn(output: string): Control {
  const control = parseControl(output);
  if (control === undefined) throw refused(`pg_controldata cannot read the copy: ${wordsOf(output)}`);
  return control;
}

function walkIn(output: string, { segmentBytes }: Control): Walk {
  const walk = parseWalk(output, segmentBytes);
  if (walk.stop || walk.later) return walk;
  throw refused(`pg_waldump has not finished: ${wordsOf(output.slice(output.lastIndexOf('\nexit ')))}`);
}

async function tidy(copy: DatabaseCopy): Promise<void> {
  const { root, subpath } = dataPlaceOf(copy);
  await rm(join(pathInRoot(root, subpath), 'recovery.signal'), { force: true });
  // A backup leaves the directory out if it has only Shoal's slots.
  if (entryNames(pathInRoot(root, join(subpath, 'pg_replslot'))).length > 0)
    await POSTGRES.removeSlots(root, subpath);
  for (const folder of copy.folders.values()) await syncFileSystem(folder);
}

/** Runs a command as the owner of the data, and returns its output. */
async function runOn(
  job: DatabaseCopy &
    Pick<ReplayJob, 'signal'> & { readonly logPath?: string; readonly onOutput?: (text: string) => void },
  argv: readonly string[],
  run: RunProgram,
  access?: 'writable',
): Promise<string> {
  const { server, logPath, signal, onOutput } = job;
  const { root, subpath } = dataPlaceOf(job);
  const { uid, gid } = await stat(pathInRoot(root, subpath));
  const log = logPath ? [{ source: logPath, destination: scripts.LOG_PATH, isWritable: false }] : [];
  const folders = [...mountsOf(job, access === 'writable'), ...log];
  const program = { image: server.image, argv, env: scripts.ENVIRONMENT, user: { uid, gid }, folders };
  const { exitCode, out, err } = await run(program, signal, onOutput);
  if (exitCode === 0) return out;
  const reason = wordsOf(err.slice(Math.max(0, err.search(/^(FATAL|PANIC):/m))));
  throw refused(
    `cannot ${access ? 'replay the log onto' : 'check'} the copy of the database with the image ${server.image.image}: exit code ${exitCode}: ${reason}`,
  );
}
