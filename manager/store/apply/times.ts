import type { Deployment, Stack } from '#proto/types/deployment.ts';
import type { DnsName } from '#proto/types/dns.ts';
import type { JobRun, Node, Service, Task } from '#proto/types/objects.ts';
import type { DatabaseLog } from '#proto/types/volumes/database-log.ts';
import type { FirstStart } from '#proto/types/volumes/first-start.ts';
import type {
  Replacement,
  Rewind,
  Volume,
  VolumeData,
  VolumeOperation,
  WriteLoss,
} from '#proto/types/volumes/volume.ts';
import type { ChangeOf } from '../changes.ts';
import type { Writer } from './writer.ts';

type Shift = (atMs: number) => number;

/** Shifts the times from which delays and deadlines count. Other times, such as when a secret was created, stay. */
export function shiftTimes(
  writer: Writer,
  { byMs, afterMs, withReboots = false }: ChangeOf<'shiftTimes'>,
): void {
  const shift: Shift = (atMs) => (atMs > afterMs ? storable(atMs + byMs) : atMs);
  for (const task of [...writer.tables.all('task')]) writer.redateTask(shiftedTask(task, shift));
  for (const { id } of writer.tables.services.all())
    writer.change('service', id, (service) => shiftedService(service, shift));
  for (const { id } of writer.tables.nodes.all())
    writer.change('node', id, (node) => shiftedNode(node, shift, withReboots));
  for (const { id } of writer.tables.volumes.all())
    writer.change('volume', id, (volume) => shiftedVolume(volume, shift));
  for (const { id } of [...writer.tables.deployments.unfinished.all()])
    writer.change('deployment', id, (deployment) => shiftedDeployment(deployment, shift));
  for (const { id } of writer.tables.stacks.all())
    writer.change('stack', id, (stack) => shiftedStack(stack, shift));
  for (const { id } of writer.tables.dnsNames.all())
    writer.change('dnsName', id, (name) => shiftedName(name, shift));
  for (const { id, run } of writer.tables.restoreTests.all())
    if (run)
      writer.change('restoreTest', id, (row) => ({ ...row, run: { ...run, sinceMs: shift(run.sinceMs) } }));
}

/** A snapshot with a time outside this range cannot be restored. */
function storable(atMs: number): number {
  return Math.min(Math.max(0, atMs), Number.MAX_SAFE_INTEGER);
}

function shiftedName(name: DnsName, shift: Shift): DnsName {
  const { cached, unusedSinceMs } = name;
  return {
    ...name,
    cached: cached.map((each) => ({ ...each, sinceMs: shift(each.sinceMs) })),
    ...(unusedSinceMs !== undefined && { unusedSinceMs: shift(unusedSinceMs) }),
  };
}

function shiftedTask(task: Task, shift: Shift): Task {
  const { status, startAfterMs } = task;
  const createdAtMs = shift(task.createdAtMs);
  const started = status.startedAtMs === undefined ? {} : { startedAtMs: shift(status.startedAtMs) };
  return {
    ...task,
    createdAtMs,
    updatedAtMs: shift(task.updatedAtMs),
    status: Object.freeze({ ...status, atMs: shift(status.atMs), ...started }),
    // The restart delay keeps its length.
    ...(startAfterMs !== undefined && {
      startAfterMs: storable(startAfterMs + createdAtMs - task.createdAtMs),
    }),
  };
}

/** Shifts the times of the update and the start of a run in progress. Cron times refer to the wall clock, so they stay. */
function shiftedService(service: Service, shift: Shift): Service {
  const { update, schedule } = service;
  const shiftedRun = (run: JobRun): JobRun =>
    run.endedAtMs === undefined ? { ...run, startedAtMs: shift(run.startedAtMs) } : run;
  const completed = update?.completedAtMs === undefined ? {} : { completedAtMs: shift(update.completedAtMs) };
  return {
    ...service,
    ...(service.startedAtMs !== undefined && { startedAtMs: shift(service.startedAtMs) }),
    ...(update && { update: { ...update, startedAtMs: shift(update.startedAtMs), ...completed } }),
    ...(schedule && { schedule: { ...schedule, runs: schedule.runs.map(shiftedRun) } }),
  };
}

function shiftedNode(node: Node, shift: Shift, withReboot: boolean): Node {
  const { status, firstStarts } = node;
  const reboot = withReboot ? node.reboot : undefined;
  // No delay counts from the time at which a node became ready.
  const sinceMs = status.state === 'ready' ? undefined : status.sinceMs;
  if (sinceMs === undefined && reboot === undefined && firstStarts === undefined) return node;
  return {
    ...node,
    ...(sinceMs !== undefined && { status: { ...status, sinceMs: shift(sinceMs) } }),
    ...(reboot && { reboot: { ...reboot, sinceMs: shift(reboot.sinceMs) } }),
    ...(firstStarts && { firstStarts: firstStarts.map((start) => shiftedStart(start, shift)) }),
  };
}

/** Only a later deployment can accept the data of a start that was cut short. */
function shiftedStart<Start extends FirstStart>(start: Start, shift: Shift): Start {
  return start.sinceMs === undefined ? start : { ...start, sinceMs: shift(start.sinceMs) };
}

/** Shifts the times of operations. The times of backups and of their schedule refer to the wall clock, so they stay. */
function shiftedVolume(volume: Volume, shift: Shift): Volume {
  const outcomes = volume.outcomes.map((outcome) => ({
    ...outcome,
    startedAtMs: shift(outcome.startedAtMs),
    endedAtMs: shift(outcome.endedAtMs),
  }));
  const { operation, standby, data, losses, firstStart } = volume;
  const copy = standby && { standby: { ...standby, atMs: shift(standby.atMs) } };
  return {
    ...volume,
    outcomes,
    ...copy,
    ...(volume.servedAtMs !== undefined && { servedAtMs: shift(volume.servedAtMs) }),
    ...(volume.log && { log: shiftedLog(volume.log, shift) }),
    ...(firstStart && { firstStart: shiftedStart(firstStart, shift) }),
    ...(losses && { losses: losses.map((loss) => shiftedLoss(loss, shift)) }),
    ...(data && { data: shiftedData(data, shift) }),
    ...(operation && { operation: shiftedOperation(operation, shift) }),
  };
}

function shiftedData(data: VolumeData, shift: Shift): VolumeData {
  const { replacement, copyCheck } = data;
  return {
    ...data,
    ...(replacement && { replacement: shiftedReplacement(replacement, shift) }),
    ...(copyCheck && { copyCheck: { ...copyCheck, sinceMs: shift(copyCheck.sinceMs) } }),
  };
}

function shiftedLog(log: DatabaseLog, shift: Shift): DatabaseLog {
  const { sinceMs, completeUntilMs } = log.claim;
  const complete = completeUntilMs !== undefined && { completeUntilMs: shift(completeUntilMs) };
  return { ...log, claim: { ...log.claim, sinceMs: shift(sinceMs), ...complete } };
}

/** These times are compared with those of tasks. */
function shiftedReplacement(replacement: Replacement, shift: Shift): Replacement {
  const shifted = <Each extends Rewind>(each: Each): Each => ({
    ...each,
    atMs: shift(each.atMs),
    asOfMs: shift(each.asOfMs),
  });
  const { earlier } = replacement;
  return { ...shifted(replacement), ...(earlier && { earlier: earlier.map(shifted) }) };
}

/** Nothing tells by which of the two clocks a user's rows are dated, so the span only grows. */
function shiftedLoss(loss: WriteLoss, shift: Shift): WriteLoss {
  const { atMs, fromMs, untilMs } = loss;
  return {
    ...loss,
    atMs: shift(atMs),
    fromMs: Math.min(fromMs, shift(fromMs)),
    ...(untilMs !== undefined && { untilMs: Math.max(untilMs, shift(untilMs)) }),
  };
}

function shiftedOperation(operation: VolumeOperation, shift: Shift): VolumeOperation {
  const { startedAtMs, stepAtMs, progressAtMs } = operation;
  return {
    ...(operation.standby
      ? { ...operation, standby: { ...operation.standby, atMs: shift(operation.standby.atMs) } }
      : operation),
    startedAtMs: shift(startedAtMs),
    stepAtMs: shift(stepAtMs),
    ...(progressAtMs !== undefined && { progressAtMs: shift(progressAtMs) }),
  };
}

function shiftedDeployment(deployment: Deployment, shift: Shift): Deployment {
  const { status } = deployment;
  const changed = status.changed.map((entry) => ({ ...entry, atMs: shift(entry.atMs) }));
  return { ...deployment, status: { ...status, stageSinceMs: shift(status.stageSinceMs), changed } };
}

/** An expiry is always ahead, so the time of its renewal decides whether it is shifted. */
function shiftedStack(stack: Stack, shift: Shift): Stack {
  const { expiry } = stack;
  if (expiry === undefined) return stack;
  return {
    ...stack,
    expiry: { ...expiry, atMs: storable(shift(expiry.atMs - expiry.lifetimeMs) + expiry.lifetimeMs) },
  };
}
