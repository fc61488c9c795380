import { isScheduled } from '#proto/types/job-schedule.ts';
import type { Task } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { followsCompose, isOneOff, settingsOf } from '#proto/types/settings/read.ts';
import type { TaskSpec } from '#proto/types/specs.ts';
import { isJob } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { withoutLiveLabels } from '#proto/types/volumes/live-labels.ts';
import type { Period } from '#proto/types/volumes/replacements.ts';
import { rewindsWithout } from '#proto/types/volumes/replacements.ts';
import type { Replacement, Rewind, Volume } from '#proto/types/volumes/volume.ts';
import { endedAtMs, runningSinceMs } from '#scheduler/slots.ts';
import { resultOfRun } from '../jobs.ts';
import { mayEnd } from '../roles.ts';
import type { ServiceState } from '../service-state.ts';
import type { Slot } from '../slots.ts';
import { hasSucceeded, newestOf } from '../slots.ts';
import { isOfShoalDeploy, stackOf } from '../stacks.ts';
import { dataOfSlots, type Sources, sourcesOf } from './sources.ts';

/* A job of `shoal deploy`, or a service that has exited with 0, is due again when its data has gone back to before its run. */

export interface LostRun {
  readonly volume: string;
  /** The replacement since which the volume lacks the run. */
  readonly rewind: Rewind;
  /** The leader repeats the run by itself. Otherwise the next deployment does. */
  readonly isRepeatedAtOnce: boolean;
}

/** Lets a plan ask about replacements that have not happened yet. */
type ReplacementOf = (volume: Volume) => Replacement | undefined;

/** Returns the rewinds since which a volume lacks the run that counts for a slot. */
type RewindsOf = (slot: Slot, volume: Volume) => Rewind[];

/** Returns why a service is due again; undefined if it is not. */
export function lostRunOf(
  state: ServiceState,
  replacementOf: ReplacementOf = ({ data }) => data?.replacement,
): LostRun | undefined {
  if (state.view.volumes.size === 0 || !hasFinished(state)) return undefined;
  const sources = sourcesOf(state.view, state.service);
  return lossOf(state, sources, (slot, volume) => rewindsOfSlot(state, slot, replacementOf(volume)));
}

/**
 * Returns the lost run for which other services wait, also while a new run is under way or has failed. A guessed database stops
 * no service.
 */
export function awaitedRunOf(state: ServiceState): LostRun | undefined {
  const { view, service } = state;
  if (view.volumes.size === 0 || !hasRun(state)) return undefined;
  const { known } = sourcesOf(view, service);
  return lossOf(state, { known, guessed: [] }, (slot, { data }) => {
    const replacement = data?.replacement?.holdsServices ? data.replacement : undefined;
    const runs = runsOf(slot);
    const isUntried = !service.withoutRun && !runs.some((task) => runsPresentSpec(state, task));
    const last = isUntried ? runs.at(-1) : undefined;
    return last ? rewindsWithout(replacement, periodOf(last)) : rewindsOfSlot(state, slot, replacement);
  });
}

function lossOf(state: ServiceState, { known, guessed }: Sources, rewindsOf: RewindsOf): LostRun | undefined {
  const { view, service } = state;
  const losses = [...known, ...guessed].flatMap((source) => {
    // Outside a deployment, the restart policy would start any other service again and again.
    const mayRepeat = known.includes(source) && stackOf(source) === stackOf(service) && mayEnd(service);
    const lossIn = (volume: Volume): LostRun | undefined =>
      lossBy(
        volume.id,
        state.slots.flatMap((slot) => rewindsOf(slot, volume)),
        mayRepeat,
      );
    const ofSlots = dataOfSlots(view, source).map((volumes) =>
      volumes.flatMap((volume) => lossIn(volume) ?? []),
    );
    // A member of a replicated database gets the writes back from the others.
    return ofSlots.every(({ length }) => length > 0) ? ofSlots.flat() : [];
  });
  return losses.find(({ isRepeatedAtOnce }) => !isRepeatedAtOnce) ?? losses[0];
}

/** Returns a clause such as `a restore has rolled volume data back to before its run`. */
export function lostRunText({ volume, rewind }: LostRun): string {
  return rewind.asOfMs === 0 && rewind.kind !== 'reset'
    ? `the managers were restored, and cannot tell whether volume ${volume} still has its run`
    : `a ${rewind.kind} has rolled volume ${volume} back to before its run`;
}

/** Whether a service of `shoal deploy` has done its work, and gets no further task. */
export function hasFinished(state: ServiceState): boolean {
  if (!hasRun(state)) return false;
  const { service } = state;
  return isJob(service.spec.mode)
    ? resultOfRun(state, 0) === 'completed'
    : state.slots.every((slot) => hasSucceeded(service, newestOf(slot)));
}

/** Whether a task of a service of `shoal deploy` has exited with 0. */
function hasRun({ view, service, tasks }: ServiceState): boolean {
  const { spec, pendingDelete } = service;
  if (pendingDelete || isScheduled(spec) || isOneOff(spec)) return false;
  if (!tasks.some((task) => task.state === TaskState.Complete)) return false;
  return isJob(spec.mode) ? isOfShoalDeploy(view, service) : followsCompose(spec);
}

/** A run that a user has undone stays undone, whatever failovers follow. */
function lossBy(volume: string, rewinds: readonly Rewind[], mayRepeat: boolean): LostRun | undefined {
  const rewind = rewinds.at(-1);
  const isUnattended = rewinds.every(({ kind, isAutomatic }) => kind === 'failover' || isAutomatic);
  return rewind && { volume, rewind, isRepeatedAtOnce: mayRepeat && isUnattended };
}

/** Only runs of the present spec count: after a rollback, the lost run of a later one is not wanted. */
function rewindsOfSlot(state: ServiceState, slot: Slot, replacement: Replacement | undefined): Rewind[] {
  if (replacement === undefined) return [];
  const runs = runsOf(slot);
  const lostBy = (task: Task): Rewind[] => rewindsWithout(replacement, periodOf(task));
  const kept = runs.findLast((task) => lostBy(task).length === 0);
  const isOnceEnough = settingsOf(state.service.spec).deployRun !== 'always';
  if (kept !== undefined && isOnceEnough && runsPresentSpec(state, kept)) return [];
  const last = runs.findLast((task) => runsPresentSpec(state, task));
  return last === undefined ? [] : lostBy(last);
}

/** Returns the tasks of a slot that have exited with 0, the oldest first. */
export function runsOf({ tasks }: Slot): Task[] {
  return tasks.filter(({ status }) => status.state === TaskState.Complete);
}

function periodOf(task: Task): Period {
  return { fromMs: runningSinceMs(task) ?? task.createdAtMs, untilMs: endedAtMs(task) };
}

/** A deployment stores a new placement or login without a run. */
function runsPresentSpec({ view, service }: ServiceState, { specVersion }: Task): boolean {
  const workOf = (task: TaskSpec): object => {
    const { registryAuth: _, ...container } = withoutLiveLabels(task).container;
    return { container, forceUpdate: task.forceUpdate ?? 0 };
  };
  const revision = view.revision(service.id, specVersion);
  return revision !== undefined && sameValue(workOf(revision.task), workOf(service.spec.task));
}
