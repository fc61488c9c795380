import { isScheduled } from '#proto/types/job-schedule.ts';
import type { Service } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { isLost } from '../../orchestrator/slots.ts';
import { stackOf } from '../../orchestrator/stacks.ts';
import { stepsEndAtMs } from '../../orchestrator/steps.ts';
import { isOnNode } from '../../orchestrator/volumes/bindings.ts';
import {
  directoriesOf,
  hasPendingFiles,
  mountsVolume,
  putOf,
  usersOfVolume,
  versionsAfter,
  versionsIn,
  versionsOn,
  withVersions,
} from '../../orchestrator/volumes/directories.ts';
import { busyUntilMs } from './spared.ts';
import { STOP_WAIT_MS_MAX, type Transition, type TransitionInput, withStatus } from './transition.ts';

/*
 * A step or job may read the project's files at any time. With other files it would do other work than it began, and still exit
 * with 0. So deployments and rollbacks have one order: wait for the running ones, set a directory's version, write the specs.
 */

/** A service for whose tasks the change of a directory waits. */
interface Reader {
  readonly name: string;
  readonly untilMs: number;
  /** It does not finish: the rollback stops it. */
  readonly isStopping?: boolean;
}

/** Adds to a transition the versions of the directories whose turn it is: with the first service that mounts one, else after the last. */
export function withDirectories(given: TransitionInput, transition: Transition): Transition {
  const input = withStatus(given, transition.status);
  const { view, deployment } = input;
  const { spec, status } = deployment;
  const isForward = (status.stage === 'updating' || status.stage === 'observing') && !goesBack(input);
  if (status.result !== undefined || !(isForward || status.filesBefore)) return transition;
  const volumes = directoriesOf(view, deployment);
  if (volumes.length === 0 && versionsIn(spec.services).length === 0) return transition;
  const written = spec.services.filter(({ name }) =>
    status.changed.some((entry) => entry.name === name && !entry.isPending),
  );
  const isDue = (volume: Volume): boolean =>
    (isForward && written.some((each) => mountsVolume(each, volume))) ||
    (status.stage === (isForward ? 'observing' : 'going-back') && readersOf(input, volume).length === 0);
  const next = volumes.map((volume) => (isDue(volume) && changedVolume(input, volume)) || volume);
  return {
    ...transition,
    status: { ...status, filesBefore: status.filesBefore ?? versionsOn(volumes), files: versionsOn(next) },
    changes: [...(transition.changes ?? []), ...next.filter((each) => !volumes.includes(each)).map(putOf)],
  };
}

function goesBack({ deployment: { status } }: TransitionInput): boolean {
  return status.failure !== undefined || status.abortRequested === true;
}

/** Returns the volume with the versions that it is to have; undefined if it has them. */
function changedVolume(input: TransitionInput, volume: Volume): Volume | undefined {
  const { view, deployment } = input;
  const { spec, status } = deployment;
  if (!goesBack(input))
    return withVersions(volume, versionsAfter(view, deployment, volume), spec.restores !== undefined);
  const before = status.filesBefore?.filter((each) => each.volume === volume.id);
  // A service that keeps its new version needs its files.
  const isKept = status.changed.some(
    (entry) => entry.isKept && entry.before && mountsVolume(entry.before, volume),
  );
  const versions = before && isKept ? versionsAfter(view, deployment, volume, before) : before;
  return versions && withVersions(volume, versions, !isKept);
}

/** Returns the services that delay the change of the directories which a spec mounts, or else of any directory. */
export function awaitedReaders(input: TransitionInput, spec?: ServiceSpec): Reader[] {
  if (input.deployment.status.filesBefore === undefined) return [];
  return directoriesOf(input.view, input.deployment)
    .filter((volume) => spec === undefined || mountsVolume(spec, volume))
    .flatMap((volume) => readersOf(input, volume));
}

function readersOf(input: TransitionInput, volume: Volume): Reader[] {
  if (volume.files === undefined || changedVolume(input, volume) === undefined) return [];
  return usersOfVolume(input.view, volume)
    .filter((service) => stackOf(service) === input.deployment.stack)
    .map((service) => ({ name: service.spec.name, ...waitFor(input, service) }))
    .filter(({ untilMs }) => untilMs > input.nowMs);
}

function waitFor(input: TransitionInput, service: Service): Omit<Reader, 'name'> {
  const { view, deployment, nowMs } = input;
  const { changed, stage, stageSinceMs, abortRequested } = deployment.status;
  const { id, spec } = service;
  const entry = changed.find((each) => each.serviceId === id && each.action !== 'restart' && !each.isLeft);
  const tasks = view.tasks.lazyByService(id).filter((task) => isOnNode(task) && !isLost(task, view.nodes));
  if (entry === undefined || isScheduled(spec)) {
    if (abortRequested) return { untilMs: 0 };
    if (!isJob(spec.mode)) return { untilMs: stepsEndAtMs(stateOf(view, service), stageSinceMs) };
    const runs = tasks.some(({ desired }) => desired > TaskState.Ready);
    return { untilMs: runs ? stageSinceMs + settingsOf(spec).updateDeadlineMs : 0 };
  }
  // The steps of a replaced deployment have had their time.
  if (!goesBack(input)) return { untilMs: 0 };
  const untilMs = busyUntilMs(input, entry);
  if (untilMs > nowMs || !isJob(spec.mode) || tasks.length === 0) return { untilMs };
  const stoppedAtMs = stage === 'going-back' && !entry.isDeferred ? entry.atMs : nowMs;
  return { untilMs: stoppedAtMs + STOP_WAIT_MS_MAX, isStopping: true };
}

/** Returns the transition that waits until the nodes have the directories' versions, or else why they have not. */
export function awaitDirectories(input: TransitionInput): Transition | { readonly error?: string } {
  const { view, deployment, fileWrites } = input;
  const { spec, status } = deployment;
  if (status.filesBefore === undefined) return {};
  const volumes = directoriesOf(view, deployment);
  if (volumes.some((volume) => changedVolume(input, volume)))
    return { status, requeueAtMs: Math.min(...awaitedReaders(input).map(({ untilMs }) => untilMs)) };
  const errors = volumes
    .filter((volume) => hasPendingFiles(volume) && spec.services.some((each) => mountsVolume(each, volume)))
    .map(({ id }) => fileWrites?.get(id));
  const error = errors.find(Boolean);
  return error ? { error } : fileWrites && errors.length > 0 ? { status } : {};
}
