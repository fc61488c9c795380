import { AUTOMATIC } from '#proto/types/access/audit.ts';
import { secondWriterText } from '#proto/types/dangers.ts';
import type { ChangedService, DeploymentStatus } from '#proto/types/deployment.ts';
import { deriveId } from '#proto/types/ids.ts';
import type { Service, UpdateStatus } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { followsCompose, settingsOf } from '#proto/types/settings/read.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { peerDownText } from '../../orchestrator/dependencies/peers.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { resultOfRun } from '../../orchestrator/jobs.ts';
import { presentService } from '../../orchestrator/plan-difference.ts';
import { isUpdating, readinessOf } from '../../orchestrator/rollout/readiness.ts';
import { roomMarkOf } from '../../orchestrator/rollout/room.ts';
import type { ServiceState } from '../../orchestrator/service-state.ts';
import { specWriteChanges } from '../../orchestrator/updates/spec-writes.ts';
import { changesTasks, specToWrite } from '../../orchestrator/wanted-spec.ts';
import type { Change } from '../../store/changes.ts';
import {
  hindersRollback,
  portReleases,
  replacesHostOf,
  type Surroundings,
  surroundingsOf,
  whyUnwritable,
} from './conflicts.ts';
import { awaitedReaders } from './directories.ts';
import { hasFinishedWith, removalsOfLaterRuns } from './finished-steps.ts';
import { interferenceMessage, interferenceWith, removedService } from './interference.ts';
import { markedIfCutShort, mayFillData } from './new-data.ts';
import { peerAheadOf } from './peers.ts';
import { replacesSidecar } from './sidecars.ts';
import { busyUntilMs, newService } from './spared.ts';
import { enter, removal, type Transition, type TransitionInput, withStatus } from './transition.ts';
import type { Cause } from './verdicts.ts';

/*
 * Undoes a deployment. One transaction gives the changed services their old specs, except those that `spared.ts` and `peers.ts` name.
 * `old-versions.ts` continues from there.
 */

/** How long a failed task's service is kept so that its log lines can be read. */
const LOG_WAIT_MS_MAX = 5_000;

/** What happens to one changed service in a transition. */
export interface Outcome {
  readonly entry: ChangedService;
  readonly changes?: readonly Change[];
  /** Why the service cannot go back. */
  readonly error?: string;
  /** Present while its old version does not run yet. */
  readonly dueAtMs?: number;
}

export function fail(input: TransitionInput, cause: Cause): Transition {
  const { status } = input.deployment;
  return restore(
    withStatus(input, { ...enter(input, status.stage), failure: { ...cause, stage: status.stage } }),
  );
}

/** Begins to go back, after a failure or on request. */
export function restore(given: TransitionInput): Transition {
  const input = withLogLines(given);
  const { view, deployment, nowMs } = input;
  const { status } = deployment;
  const surroundings = rollbackSurroundingsOf(input);
  const outcomes = status.changed.map((entry) => restoreService(input, entry, surroundings));
  const specs = outcomes.flatMap(({ entry }) => (entry.isLeft ? [] : (entry.before ?? [])));
  const inTheWay = outcomes
    .flatMap(({ entry }) => newService(input, entry) ?? [])
    .filter((service) =>
      specs.some((spec) => hindersRollback(input, service, spec) || replacesSidecar(view, service, spec)),
    );
  // A service that cannot be deferred, such as one that gives a port back, makes all wait for its directory.
  const readUntilMs = outcomes
    .flatMap(({ entry }) => (entry.isDeferred || entry.isLeft ? [] : (entry.before ?? [])))
    .flatMap((spec) => (isJob(spec.mode) ? [] : awaitedReaders(input, spec)))
    .flatMap(({ untilMs, isStopping }) => (isStopping ? [] : untilMs));
  if (readUntilMs.length > 0) return { status, requeueAtMs: Math.min(...readUntilMs) };
  const logsUntilMs = logsDueAtMs(input);
  const removesFailedTask =
    inTheWay.some(({ spec }) => spec.name === status.failure?.service) ||
    status.changed.some(
      (entry) => entry.name === status.failure?.service && removalsOfLaterRuns(input, entry).length > 0,
    );
  if (logsUntilMs > nowMs && removesFailedTask) return { status, requeueAtMs: logsUntilMs };
  const removed = removedService(view, deployment);
  const error = removed && { goingBackError: interferenceMessage(removed, 'removed') };
  const changed = outcomes.flatMap(({ entry }) =>
    entry.isLeft ? [] : (presentService(view, entry.serviceId) ?? []),
  );
  const transition = transitionOf({ ...enter(input, 'going-back'), ...error }, outcomes);
  return {
    ...transition,
    changes: [
      ...portReleases(changed, specs),
      ...inTheWay.map(({ id }) => removal(id)),
      ...transition.changes,
    ],
  };
}

export function rollbackSurroundingsOf({ view, deployment }: TransitionInput): Surroundings {
  const own = deployment.status.changed.filter(({ action }) => action !== 'restart');
  return surroundingsOf(
    view,
    own.map(({ name }) => name),
  );
}

export function restoreService(
  input: TransitionInput,
  given: ChangedService,
  surroundings: Surroundings,
): Outcome {
  const { view, deployment, nowMs } = input;
  const { hasRun: _hasRun, isDeferred: _isDeferred, ...entry } = { ...given, atMs: nowMs };
  const { name, before, action } = entry;
  const interference = interferenceWith(view, deployment, entry);
  if (interference === 'changed' || (interference === 'removed' && before !== undefined))
    return left(entry, interferenceMessage(name, interference));
  if (before === undefined) return { entry };
  const isTaken = action === 'remove' && view.services.byName(name) !== undefined;
  const refusal = isTaken
    ? 'another request has created it again'
    : (whyUnwritable(input, before, surroundings) ?? whyHeldByFirstStart(input, before));
  if (refusal !== undefined) return left(entry, `service ${name} cannot be rolled back: ${refusal}`);
  const service = presentService(view, entry.serviceId);
  if (service !== undefined)
    return restorePresent(input, entry, service, withLaterScale(input, entry, service, before));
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

/** Returns the old spec with the replicas that a user has set since the deployment wrote the service, if its data allows them. */
function withLaterScale(
  { deployment }: TransitionInput,
  entry: ChangedService,
  { spec: { mode } }: Service,
  before: ServiceSpec,
): ServiceSpec {
  const written = entry.isPending
    ? undefined
    : deployment.spec.services.find(({ name }) => name === entry.name);
  if (written === undefined || mode.kind !== 'replicated' || sameValue(mode, written.mode)) return before;
  const scaled = { ...before, mode };
  return secondWriterText({ spec: before }, scaled) === undefined ? scaled : before;
}

function restorePresent(
  input: TransitionInput,
  entry: ChangedService,
  service: Service,
  before: ServiceSpec,
): Outcome {
  const state = stateOf(input.view, service);
  const { failure } = input.deployment.status;
  // A job starts no task with its old spec.
  const readers = isJob(before.mode) ? [] : awaitedReaders(input, before);
  const dueAtMs = Math.max(busyUntilMs(input, entry), ...readers.map(({ untilMs }) => untilMs));
  // Services that exchange ports must change in one transaction.
  const holdsPort = input.deployment.status.changed.some(
    (other) => other.before && other.name !== entry.name && hindersRollback(input, service, other.before),
  );
  if (dueAtMs > input.nowMs && !holdsPort) return { entry: { ...entry, isDeferred: true }, dueAtMs };
  if (mayFillData(input, entry))
    return kept(
      entry,
      `${entry.name} keeps its new version, because it may still be initialising a new volume`,
    );
  const peer = holdsPort ? undefined : peerAheadOf(input.view, input.deployment, entry);
  if (peer?.isGivenUp)
    return kept(entry, `${entry.name} keeps its new version, because ${peerDownText(peer.service)}`);
  if (peer) return { entry: { ...entry, isDeferred: true }, dueAtMs: Number.POSITIVE_INFINITY };
  const hasCrashed = failure?.service === entry.name && failure.task !== undefined;
  const hasRun =
    followsCompose(service.spec) &&
    !entry.isPending &&
    !hasCrashed &&
    readinessOf(state).isUp &&
    changesTasks(service, before);
  const changes = [...removalsOfLaterRuns(input, entry), ...changesToRestore(input, state, before)];
  return { entry: { ...markedIfCutShort(input, entry, service), ...(hasRun && { hasRun }) }, changes };
}

function whyHeldByFirstStart(input: TransitionInput, before: ServiceSpec): string | undefined {
  const { view, deployment } = input;
  for (const entry of deployment.status.changed) {
    const service = entry.name === before.name ? undefined : presentService(view, entry.serviceId);
    if (service === undefined || !hindersRollback(input, service, before) || !mayFillData(input, entry))
      continue;
    const tie = replacesHostOf(view, service, before) ? 'runs in its namespaces' : 'has its port or volume';
    return `${entry.name} ${tie}, and may still be initialising a new volume`;
  }
  return undefined;
}

export function changesToRestore(
  input: TransitionInput,
  state: ServiceState,
  before: ServiceSpec,
  message?: string,
): Change[] {
  const { service } = state;
  const spec = specToWrite(service, before);
  const update = {
    ...rollbackStatus(input, service, before),
    ...roomMarkOf(state, spec),
    ...(message && { message }),
  };
  const write = (): Change[] =>
    specWriteChanges(service.id, spec, {
      deployment: input.deployment.number,
      author: AUTOMATIC,
      withoutRun: true,
      staysFinished: hasFinishedWith(state, before, input.deployment.createdAtMs),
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
  { deployment, nowMs }: TransitionInput,
  service: Service,
  before: ServiceSpec,
): UpdateStatus {
  const { number, status, spec } = deployment;
  const specs = [before, service.spec, spec.services.find(({ name }) => name === before.name)];
  // An order that relies on making room would leave a spec without that setting waiting on a full node.
  const usable = specs.filter((each) => settingsOf(before).makesRoom || !settingsOf(each).makesRoom);
  const startsFirst =
    before.rollback?.order === undefined && usable.some((each) => each?.update?.order === 'start-first');
  return {
    state: 'rollback_started',
    startedAtMs: nowMs,
    message: `earlier spec restored because deployment ${number} ${status.failure ? 'failed' : 'was aborted'}`,
    targetVersion: service.specVersion,
    ...(startsFirst && { startsFirst }),
  };
}

export function left(entry: ChangedService, error: string): Outcome {
  return { entry: { ...entry, isLeft: true }, error };
}

export function kept(entry: ChangedService, error?: string): Outcome {
  return { entry: { ...entry, isLeft: true, isKept: true }, ...(error && { error }) };
}

export function transitionOf(
  status: DeploymentStatus,
  outcomes: readonly Outcome[],
): Transition & { readonly changes: readonly Change[] } {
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

/** Copies the failed task's log lines into the status once they have been read. */
export function withLogLines(input: TransitionInput): TransitionInput {
  const { status } = input.deployment;
  const { failure } = status;
  const logLines = failure?.task && !failure.logLines ? input.failureLogs?.get(failure.task.id) : undefined;
  return failure && logLines ? withStatus(input, { ...status, failure: { ...failure, logLines } }) : input;
}

/** Returns until when the deployment waits for the failed task's log lines; 0 if it does not. */
export function logsDueAtMs({ deployment: { status }, failureLogs }: TransitionInput): number {
  const isAwaited = failureLogs !== undefined && status.failure?.task && !status.failure.logLines;
  return isAwaited ? status.stageSinceMs + LOG_WAIT_MS_MAX : 0;
}
