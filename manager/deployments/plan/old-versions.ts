import { type ChangedService, OBSERVE_DEFAULT_MS } from '#proto/types/deployment.ts';
import type { Service, Task, UpdateStatus } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { hasFailed } from '#proto/types/verdict.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { presentService } from '../../orchestrator/plan-difference.ts';
import { isFailure, judgeRollout, lastStartMs } from '../../orchestrator/rollout/judge.ts';
import type { RolloutPolicy } from '../../orchestrator/rollout/policies.ts';
import { startPolicy } from '../../orchestrator/rollout/policies.ts';
import { isUpdating, readinessOf } from '../../orchestrator/rollout/readiness.ts';
import { isPaused, type ServiceState } from '../../orchestrator/service-state.ts';
import { withPrerequisites } from '../../orchestrator/steps.ts';
import { isUp } from '../../orchestrator/update-progress.ts';
import { isUnchangedButScaled } from '../../orchestrator/wanted-spec.ts';
import { surroundingsOf, whyUnwritable } from './conflicts.ts';
import { awaitDirectories } from './directories.ts';
import {
  changesToRestore,
  kept,
  left,
  logsDueAtMs,
  type Outcome,
  restoreService,
  rollbackSurroundingsOf,
  transitionOf,
  withLogLines,
} from './going-back.ts';
import { interferenceMessage } from './interference.ts';
import { markedIfCutShort, stayingServices } from './new-data.ts';
import { restartsOf } from './restarts.ts';
import { busyUntilMs, newService } from './spared.ts';
import {
  finish,
  removal,
  stoppingUntilMs,
  type Transition,
  type TransitionInput,
  withStatus,
} from './transition.ts';
import { causeOfStoppedUpdate } from './verdicts.ts';

/*
 * The stage `going-back`: observes the old versions as a deployment observes new ones. New services are removed when those run
 * again, because the new versions may need them until then.
 */

export function awaitOldVersions(given: TransitionInput): Transition {
  const input = withLogLines(given);
  const { status } = input.deployment;
  const watched = status.changed.map((entry) => watch(input, entry));
  const isBack = watched.every(({ dueAtMs }) => dueAtMs === undefined);
  const staying = stayingServices(withStatus(input, transitionOf(status, watched).status));
  const needed = neededBySteps(input, staying);
  const outcomes = watched.map(
    (outcome) =>
      settleNew(input, outcome.entry, isBack && !needed.has(outcome.entry.name), staying) ?? outcome,
  );
  const transition = transitionOf(status, outcomes);
  if (transition.changes.length > 0) return transition;
  const untilMs = [logsDueAtMs(input), isBack ? stoppingUntilMs(input) : 0].find((ms) => ms > input.nowMs);
  if (untilMs !== undefined)
    return { ...transition, requeueAtMs: Math.min(untilMs, transition.requeueAtMs ?? untilMs) };
  if (outcomes.some(({ dueAtMs }) => dueAtMs !== undefined)) return transition;
  return finishGoingBack(withStatus(input, transition.status));
}

function finishGoingBack(input: TransitionInput): Transition {
  const { status } = input.deployment;
  const files = awaitDirectories(input);
  if ('status' in files) return files;
  const goingBackError = status.goingBackError ?? files.error;
  const settled = withStatus(input, { ...status, ...(goingBackError && { goingBackError }) });
  const result = goingBackError ? 'failed' : status.failure ? 'rolled-back' : 'aborted';
  return finish(settled, result);
}

/** Returns the names of the services on which new ones depend that are left to finish. */
function neededBySteps(input: TransitionInput, staying: ReadonlySet<string>): Set<string> {
  const steps = input.deployment.status.changed
    .filter((entry) => !staying.has(entry.name) && busyUntilMs(input, entry) > input.nowMs)
    .flatMap((entry) => newService(input, entry) ?? []);
  const needed = withPrerequisites(input.view, steps).difference(new Set(steps));
  return new Set([...needed].map(({ spec }) => spec.name));
}

/** Removes a new service once the old versions run, unless it stays. A new job is removed sooner, so that it does no more. */
function settleNew(
  input: TransitionInput,
  entry: ChangedService,
  isBack: boolean,
  staying: ReadonlySet<string>,
): Outcome | undefined {
  const service = newService(input, entry);
  if (service === undefined || !(isBack || isJob(service.spec.mode))) return undefined;
  if (staying.has(entry.name)) return kept(entry);
  const hasFailedItself = entry.name === input.deployment.status.failure?.service;
  const dueAtMs = hasFailedItself ? logsDueAtMs(input) : busyUntilMs(input, entry);
  if (dueAtMs > input.nowMs)
    return { entry: { ...entry, ...(!hasFailedItself && { isDeferred: true }) }, dueAtMs };
  return {
    entry: { ...markedIfCutShort(input, entry, service), atMs: input.nowMs },
    changes: [removal(service.id)],
  };
}

function watch(input: TransitionInput, entry: ChangedService): Outcome {
  const { name, before, isLeft, isKept, hasRun } = entry;
  if (entry.isDeferred) return watchDeferred(input, entry);
  if (input.view.services.get(entry.serviceId)?.stopped) return { entry };
  const wanted = hasRun ? input.deployment.spec.services.find((spec) => spec.name === name) : undefined;
  if (isKept && wanted)
    return watchVersion(input, entry, wanted, () => ({ entry: { ...entry, isKept: false } }));
  if (before === undefined || isLeft || isJob(before.mode)) return { entry };
  return watchVersion(input, entry, before, (state, cause) => {
    const error = `the earlier version of ${name} does not run: ${cause}`;
    if (wanted === undefined || whyUnwritable(input, wanted, surroundingsOf(input.view, [name])))
      return left(entry, error);
    // The new version may have converted the data, so that only it can read them.
    const changes = changesToRestore(
      input,
      state,
      wanted,
      'new spec restored because the earlier one does not run',
    );
    return { ...kept({ ...entry, atMs: input.nowMs }, error), changes, dueAtMs: Number.POSITIVE_INFINITY };
  });
}

function watchDeferred(input: TransitionInput, entry: ChangedService): Outcome {
  const dueAtMs = busyUntilMs(input, entry);
  if (dueAtMs > input.nowMs) return { entry, dueAtMs };
  const outcome = restoreService(input, entry, rollbackSurroundingsOf(input));
  // A new time in the entry would be stored in every pass.
  if (outcome.entry.isDeferred) return { ...outcome, entry };
  return outcome.changes?.length ? { ...outcome, dueAtMs: Number.POSITIVE_INFINITY } : outcome;
}

/** Judges the spec that the rollback has written. */
function watchVersion(
  input: TransitionInput,
  entry: ChangedService,
  spec: ServiceSpec,
  onFailure: (state: ServiceState, cause: string) => Outcome,
): Outcome {
  const { view, nowMs } = input;
  const service = presentService(view, entry.serviceId);
  if (service === undefined || !isUnchangedButScaled(service, spec))
    return left(entry, interferenceMessage(entry.name, service ? 'changed' : 'removed'));
  const state = stateOf(view, service);
  const policy = policyOf(input, entry, state);
  const { verdict, failedSlots, dueAtMs } = judgeRollout(state, policy, input);
  if (verdict?.result === 'succeeded') return { entry };
  // A pause without a failed task lasts.
  const pause = isPaused(service) && failedSlots === 0 ? causeOfStoppedUpdate(state) : undefined;
  const cause = hasFailed(verdict) ? verdict?.cause : pause;
  if (cause !== undefined) return onFailure(state, cause.message);
  const resumption = maybeResume(state, (task) => isFailure(state, policy, task, nowMs), nowMs);
  return {
    entry,
    changes: [...restartsOf(state, entry.atMs), ...(resumption.changes ?? [])],
    dueAtMs: Math.min(dueAtMs, resumption.dueAtMs ?? Number.POSITIVE_INFINITY),
  };
}

function policyOf(input: TransitionInput, entry: ChangedService, state: ServiceState): RolloutPolicy {
  const { service } = state;
  const { spec, status } = input.deployment;
  return {
    ...startPolicy(state, entry.atMs),
    // A user who aborts a long observation does not want another one.
    watchMs: status.abortRequested ? Math.min(spec.observeMs, OBSERVE_DEFAULT_MS) : spec.observeMs,
    startedByMs: Math.max(entry.atMs, service.update?.completedAtMs ?? 0),
    notBeforeMs: isUpdating(service) || isPaused(service) ? Number.POSITIVE_INFINITY : 0,
    crashesUntilMs: Math.min(
      prerequisitesBackAtMs(input, service),
      entry.atMs + settingsOf(service.spec).updateDeadlineMs,
    ),
  };
}

/** An old version that crashes while its database is down has not shown that it no longer runs. */
function prerequisitesBackAtMs({ view, deployment }: TransitionInput, service: Service): number {
  const isWatched = ({ id }: Service): boolean =>
    deployment.status.changed.some(
      ({ serviceId, before, isLeft, isKept }) => serviceId === id && before && (!isLeft || isKept),
    );
  const states = [...withPrerequisites(view, [service])]
    .filter((other) => other !== service && !isJob(other.spec.mode) && isWatched(other))
    .map((other) => stateOf(view, other));
  const backAtMs = (state: ServiceState): number =>
    readinessOf(state).isUp ? lastStartMs(state) + deployment.spec.observeMs : Number.POSITIVE_INFINITY;
  return Math.max(0, ...states.map(backAtMs));
}

/**
 * Continues a rollback that a failed task has paused, once every slot with a failure has a running task again. All services
 * go back at once, so a task may fail only because another service is restarting.
 */
function maybeResume(
  state: ServiceState,
  isFailed: (task: Task) => boolean,
  nowMs: number,
): Omit<Outcome, 'entry'> {
  const { id: serviceId, update } = state.service;
  if (update === undefined || !isPaused(state.service)) return {};
  const failing = state.slots.filter(({ tasks }) => tasks.some(isFailed));
  if (!failing.every(isUp)) return {};
  // Tasks that were created at the start of an update count against it.
  const fromMs =
    Math.max(...failing.flatMap(({ tasks }) => tasks.filter(isFailed)).map((task) => task.createdAtMs)) + 1;
  if (fromMs > nowMs) return { dueAtMs: fromMs };
  const resumed: UpdateStatus = {
    ...update,
    state: 'rollback_started',
    startedAtMs: nowMs,
    message: 'rollback in progress',
  };
  return { changes: [{ kind: 'setUpdateStatus', serviceId, update: resumed }] };
}
