import { AUTOMATIC } from '#proto/types/access/audit.ts';
import type { ChangedService, DeploymentStatus } from '#proto/types/deployment.ts';
import { deriveId } from '#proto/types/ids.ts';
import type { Service, Task, UpdateStatus } from '#proto/types/objects.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { hasFailed } from '#proto/types/verdict.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { resultOfRun } from '../../orchestrator/jobs.ts';
import { presentService } from '../../orchestrator/plan-difference.ts';
import { isFailure, judgeRollout } from '../../orchestrator/rollout/judge.ts';
import { startPolicy } from '../../orchestrator/rollout/policies.ts';
import { isUpdating, readinessOf } from '../../orchestrator/rollout/readiness.ts';
import { isPaused, type ServiceState } from '../../orchestrator/service-state.ts';
import { isUp } from '../../orchestrator/update-progress.ts';
import { specWriteChanges } from '../../orchestrator/updates/spec-writes.ts';
import type { Change } from '../../store/changes.ts';
import { mustMakeWay, portReleases, type Surroundings, surroundingsOf, whyUnwritable } from './conflicts.ts';
import { interferenceMessage, interferenceWith, removedService } from './interference.ts';
import { restartsOf } from './restarts.ts';
import { enter, finish, removal, type Step, type StepInput, stoppingUntilMs, withStatus } from './step.ts';
import { type Cause, causeOfStoppedUpdate } from './verdicts.ts';
import { isUnchangedButScaled, specToWrite } from './wanted-spec.ts';

/*
 * Undoes a deployment. One transaction gives all changed services their old specs. New services are removed when those run
 * again, because the new versions may need them until then.
 */

/** How long a failed task's service is kept so that its log lines can be read. */
const LOG_WAIT_MS_MAX = 5_000;

/** What happens to one changed service in a step. */
interface Outcome {
  readonly entry: ChangedService;
  readonly changes?: readonly Change[];
  /** Why the service cannot go back. */
  readonly error?: string;
  /** Present while its old version does not run yet. */
  readonly dueAtMs?: number;
}

export function fail(input: StepInput, cause: Cause): Step {
  const { status } = input.deployment;
  return restore(
    withStatus(input, { ...enter(input, status.stage), failure: { ...cause, stage: status.stage } }),
  );
}

/** Begins to go back, after a failure or on request. */
export function restore(given: StepInput): Step {
  const input = withLogLines(given);
  const { view, deployment, nowMs } = input;
  const { status } = deployment;
  const own = status.changed.filter(({ action }) => action !== 'restart').map(({ name }) => name);
  const surroundings = surroundingsOf(view, own);
  const outcomes = status.changed.map((entry) => restoreService(input, entry, surroundings));
  const specs = outcomes.flatMap(({ entry }) => (entry.isLeft ? [] : (entry.before ?? [])));
  const inTheWay = outcomes
    .flatMap(({ entry }) => newService(input, entry) ?? [])
    .filter((service) => specs.some((spec) => mustMakeWay(view, service, spec)));
  const logsUntilMs = logsDueAtMs(input);
  if (logsUntilMs > nowMs && inTheWay.some(({ spec }) => spec.name === status.failure?.service))
    return { status, requeueAtMs: logsUntilMs };
  const removed = removedService(view, deployment);
  const error = removed && { goingBackError: interferenceMessage(removed, 'removed') };
  const changed = outcomes.flatMap(({ entry }) =>
    entry.isLeft ? [] : (presentService(view, entry.serviceId) ?? []),
  );
  const step = stepOf({ ...enter(input, 'going-back'), ...error }, outcomes);
  return {
    ...step,
    changes: [...portReleases(changed, specs), ...inTheWay.map(({ id }) => removal(id)), ...step.changes],
  };
}

function restoreService(input: StepInput, given: ChangedService, surroundings: Surroundings): Outcome {
  const { view, deployment, nowMs } = input;
  const entry = { ...given, atMs: nowMs };
  const { name, before, action } = entry;
  const interference = interferenceWith(view, deployment, entry);
  if (interference === 'changed' || (interference === 'removed' && before !== undefined))
    return left(entry, interferenceMessage(name, interference));
  if (before === undefined) return { entry };
  const isTaken = action === 'remove' && view.services.byName(name) !== undefined;
  const refusal = isTaken
    ? 'another request has created it again'
    : whyUnwritable(input, before, surroundings);
  if (refusal !== undefined) return left(entry, `service ${name} cannot go back: ${refusal}`);
  const service = presentService(view, entry.serviceId);
  if (service !== undefined)
    return { entry, changes: changesToRestore(input, stateOf(view, service), before) };
  const serviceId = deriveId<'service'>(`${deployment.id}/${deployment.number}/${name}/again`);
  const changes = specWriteChanges(serviceId, before, {
    deployment: deployment.number,
    author: AUTOMATIC,
    // The removed row may have been confined.
    isConfined: deployment.spec.isConfined,
    withoutRun: true,
  });
  return { entry: { ...entry, serviceId, action: 'update' }, changes };
}

function changesToRestore(input: StepInput, state: ServiceState, before: ServiceSpec): Change[] {
  const { service } = state;
  const spec = specToWrite(service, before);
  const update = rollbackStatus(input, service, before);
  const write = (): Change[] =>
    specWriteChanges(service.id, spec, {
      deployment: input.deployment.number,
      author: AUTOMATIC,
      withoutRun: true,
      update,
    });
  if (spec !== service.spec) return write();
  // A write without a run stops the run in progress.
  if (isJob(spec.mode)) return resultOfRun(state, input.nowMs) === undefined ? write() : [];
  return readinessOf(state).isUp && !isUpdating(service)
    ? []
    : [{ kind: 'setUpdateStatus', serviceId: service.id, update }];
}

/** A rollback stops old tasks first by default. That would lose requests of a service whose updates do not. */
function rollbackStatus(
  { deployment, nowMs }: StepInput,
  service: Service,
  before: ServiceSpec,
): UpdateStatus {
  const { number, status, spec } = deployment;
  const specs = [before, service.spec, spec.services.find(({ name }) => name === before.name)];
  const startsFirst =
    before.rollback?.order === undefined && specs.some((each) => each?.update?.order === 'start-first');
  return {
    state: 'rollback_started',
    startedAtMs: nowMs,
    message: `earlier spec restored because deployment ${number} ${status.failure ? 'failed' : 'was aborted'}`,
    targetVersion: service.specVersion,
    ...(startsFirst && { startsFirst }),
  };
}

function left(entry: ChangedService, error: string): Outcome {
  return { entry: { ...entry, isLeft: true }, error };
}

function stepOf(
  status: DeploymentStatus,
  outcomes: readonly Outcome[],
): Step & { readonly changes: readonly Change[] } {
  const goingBackError = status.goingBackError ?? outcomes.find(({ error }) => error !== undefined)?.error;
  return {
    status: {
      ...status,
      changed: outcomes.map(({ entry }) => entry),
      ...(goingBackError && { goingBackError }),
    },
    changes: outcomes.flatMap(({ changes = [] }) => changes),
    requeueAtMs: Math.min(...outcomes.flatMap(({ dueAtMs }) => dueAtMs ?? [])),
  };
}

/** Returns the service of an entry if the deployment has created it, and has yet to remove it. */
function newService(
  { view }: StepInput,
  { serviceId, before, action, isLeft }: ChangedService,
): Service | undefined {
  return before !== undefined || action === 'restart' || isLeft ? undefined : presentService(view, serviceId);
}

/** The stage `going-back`. */
export function awaitOldVersions(given: StepInput): Step {
  const input = withLogLines(given);
  const {
    deployment: { status },
    nowMs,
  } = input;
  const watched = status.changed.map((entry) => watchOldVersion(input, entry));
  const isBack = watched.every(({ dueAtMs }) => dueAtMs === undefined);
  const step = stepOf(
    status,
    watched.map((outcome) => maybeRemove(input, outcome.entry, isBack) ?? outcome),
  );
  if (step.changes.length > 0) return step;
  const untilMs = Math.max(logsDueAtMs(input), isBack ? stoppingUntilMs(input) : 0);
  if (untilMs > nowMs) {
    const next = logsDueAtMs(input) > nowMs ? logsDueAtMs(input) : untilMs;
    return { ...step, requeueAtMs: Math.min(next, step.requeueAtMs ?? next) };
  }
  if (!isBack) return step;
  const result = step.status.goingBackError ? 'failed' : status.failure ? 'rolled-back' : 'aborted';
  return finish(withStatus(input, step.status), result);
}

/** Removes a new service once the old versions run. A new job is removed at once, so that it does no more. */
function maybeRemove(input: StepInput, entry: ChangedService, isBack: boolean): Outcome | undefined {
  const service = newService(input, entry);
  if (service === undefined || !(isBack || isJob(service.spec.mode))) return undefined;
  if (entry.name === input.deployment.status.failure?.service && logsDueAtMs(input) > input.nowMs)
    return undefined;
  return { entry: { ...entry, atMs: input.nowMs }, changes: [removal(service.id)] };
}

function watchOldVersion({ view, nowMs }: StepInput, entry: ChangedService): Outcome {
  const { name, before, isLeft, atMs: sinceMs } = entry;
  if (before === undefined || isLeft || isJob(before.mode)) return { entry };
  const service = presentService(view, entry.serviceId);
  if (service === undefined || !isUnchangedButScaled(service, before))
    return left(entry, interferenceMessage(name, service ? 'changed' : 'removed'));
  const state = stateOf(view, service);
  if (readinessOf(state).isUp && !isUpdating(service) && !isPaused(service)) return { entry };
  const policy = { ...startPolicy(state, sinceMs), notBeforeMs: Number.POSITIVE_INFINITY };
  const { verdict, failedSlots, dueAtMs } = judgeRollout(state, policy, nowMs);
  // A pause without a failed task lasts.
  const pause = isPaused(service) && failedSlots === 0 ? causeOfStoppedUpdate(state) : undefined;
  const cause = hasFailed(verdict) ? verdict?.cause : pause;
  if (cause !== undefined)
    return left(entry, `the earlier version of ${name} does not run: ${cause.message}`);
  const resumption = maybeResume(state, (task) => isFailure(state, policy, task, nowMs), nowMs);
  return {
    entry,
    changes: [...restartsOf(state, sinceMs), ...(resumption.changes ?? [])],
    dueAtMs: Math.min(dueAtMs, resumption.dueAtMs ?? Number.POSITIVE_INFINITY),
  };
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

/** Copies the failed task's log lines into the status once they have been read. */
function withLogLines(input: StepInput): StepInput {
  const { status } = input.deployment;
  const { failure } = status;
  const logLines = failure?.task && !failure.logLines ? input.failureLogs?.get(failure.task.id) : undefined;
  return failure && logLines ? withStatus(input, { ...status, failure: { ...failure, logLines } }) : input;
}

/** Returns until when the deployment waits for the failed task's log lines; 0 if it does not. */
function logsDueAtMs({ deployment: { status }, failureLogs }: StepInput): number {
  const isAwaited = failureLogs !== undefined && status.failure?.task && !status.failure.logLines;
  return isAwaited ? status.stageSinceMs + LOG_WAIT_MS_MAX : 0;
}
