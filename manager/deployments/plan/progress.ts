import { unjudgedText } from '#proto/text/deployment-problems.ts';
import type { ChangedService, Deployment, ServicePhase } from '#proto/types/deployment.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { isActive } from '#scheduler/slots.ts';
import { AWAITED } from '../../orchestrator/dependencies/conditions.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { desiredOf, readinessOf } from '../../orchestrator/rollout/readiness.ts';
import { whatIsAwaited } from '../../orchestrator/rollout/waits.ts';
import { directoriesOf, hasPendingFiles } from '../../orchestrator/volumes/directories.ts';
import { isUnchangedButScaled } from '../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../store/view.ts';
import { backupSummaryOf } from './backups.ts';
import { awaitedReaders } from './directories.ts';
import { isWritten, type Member, Members } from './members.ts';
import { peerAheadOf } from './peers.ts';
import { stepsLeftRunning } from './running-steps.ts';

interface ServiceProgress {
  readonly name: string;
  readonly phase: ServicePhase;
  /** Tasks of the wanted spec that are healthy or have succeeded; while going back, those of the old spec. */
  readonly ready: number;
  readonly desired: number;
  /** What the service waits for. */
  readonly detail?: string;
}

export interface DeploymentProgress {
  /** What the deployment waits for, or how it has ended. */
  readonly summary: string;
  /** The wanted services in the order of the spec, then the removed ones. */
  readonly services: readonly ServiceProgress[];
  readonly jobsRun: readonly string[];
  /** The services that have got their earlier spec again, or were removed because they were new. */
  readonly wentBack: readonly string[];
  /** Those of `wentBack` that were new. */
  readonly removedAgain: readonly string[];
  /** The services that keep their new spec for the sake of data, without the steps that have finished. */
  readonly kept: readonly string[];
}

/** Returns how far a deployment has come. Every manager can answer this from its store. */
export function progressOf(view: StoreView, deployment: Deployment): DeploymentProgress {
  const { changed } = deployment.status;
  const members = new Members(view, deployment);
  const others = changed.filter(({ name }) => members.byName(name) === undefined);
  const services = [
    ...members.all.map((member) => progressOfMember(view, deployment, members, member)),
    ...others.map((entry) => progressOfOther(view, deployment, entry)),
  ];
  const namesOf = (entries: readonly ChangedService[]): string[] => entries.map(({ name }) => name);
  const undone = isUndone(deployment) ? changed.filter(goesBack) : [];
  return {
    summary: summaryOf(view, deployment, services),
    services,
    jobsRun: namesOf(changed.filter(({ action }) => action === 'run')),
    wentBack: namesOf(undone),
    removedAgain: namesOf(undone.filter(({ action }) => action === 'create')),
    kept: namesOf(changed.filter((entry) => entry.isKept && !hasFinished(view, entry))),
  };
}

function keptNamesOf({ status }: Deployment): string[] {
  return status.changed.flatMap(({ name, isKept }) => (isKept ? name : []));
}

function hasFinished(view: StoreView, { serviceId }: ChangedService): boolean {
  const service = view.services.get(serviceId);
  return (
    service !== undefined &&
    readinessOf(stateOf(view, service)).isUp &&
    !view.tasks.byService(serviceId).some(isActive)
  );
}

function phaseOfKept(
  view: StoreView,
  entry: ChangedService,
  { ready, desired }: Counts,
): Pick<ServiceProgress, 'phase' | 'detail'> {
  if (hasFinished(view, entry)) return { phase: 'done' };
  return ready < desired
    ? { phase: 'waiting', detail: 'left running, not ready yet' }
    : { phase: 'done', detail: 'left running' };
}

function isUndone({ status }: Deployment): boolean {
  return status.stage === 'going-back';
}

/** The effects of a job cannot be undone. */
function goesBack({ action, isLeft }: ChangedService): boolean {
  return action !== 'run' && action !== 'restart' && !isLeft;
}

function progressOfMember(
  view: StoreView,
  deployment: Deployment,
  members: Members,
  member: Member,
): ServiceProgress {
  const { result, stage, failure } = deployment.status;
  const { wanted, state, readiness, entry } = member;
  const hasSpec = state !== undefined && isUnchangedButScaled(state.service, wanted);
  const counts = {
    name: wanted.name,
    ...(hasSpec && readiness ? countsOf(readiness) : notReady(wanted, member)),
  };
  if (state?.service.stopped) return { ...counts, phase: entry ? 'done' : 'unchanged', detail: 'stopped' };
  if (isUndone(deployment) && entry !== undefined) return progressBack(view, deployment, entry);
  if (failure?.service === wanted.name) return { ...counts, phase: 'failed' };
  if (result === 'replaced' && entry) return { ...counts, phase: 'replaced' };
  if (result !== undefined || isUndone(deployment)) return { ...counts, phase: entry ? 'done' : 'unchanged' };
  if (isWritten(member)) return { ...counts, ...phaseOfWritten(member) };
  if (!members.isUnwritten(member)) return { ...counts, phase: 'unchanged' };
  if (stage === 'fetching') return { ...counts, phase: 'fetching' };
  if (stage === 'backing-up')
    return { ...counts, phase: 'waiting', detail: backupSummaryOf(view, deployment) };
  const awaited = stage === 'updating' ? members.awaitedBy(member) : undefined;
  const detail = awaited
    ? `waits for ${awaited.member.wanted.name} ${AWAITED[awaited.condition]}`
    : readerText(view, deployment, wanted);
  return { ...counts, phase: 'waiting', ...(detail && { detail }) };
}

type Counts = Pick<ServiceProgress, 'ready' | 'desired'>;

function countsOf({ ready, desired }: Counts): Counts {
  return { ready, desired };
}

function notReady(wanted: ServiceSpec, { state }: Member): Counts {
  return { ready: 0, desired: desiredOf(wanted, state) };
}

function phaseOfWritten({ wanted, state, readiness }: Member): Pick<ServiceProgress, 'phase' | 'detail'> {
  const detail = state && readiness ? whatIsAwaited(state, readiness) : 'was removed';
  if (detail === undefined) return { phase: 'done' };
  return { phase: isJob(wanted.mode) ? 'running-job' : 'updating', detail };
}

/** Returns the progress of a service that the stack is not to have. */
function progressOfOther(view: StoreView, deployment: Deployment, entry: ChangedService): ServiceProgress {
  if (isUndone(deployment)) return progressBack(view, deployment, entry);
  return { name: entry.name, phase: entry.action === 'remove' ? 'removed' : 'waiting', ready: 0, desired: 0 };
}

function progressBack(view: StoreView, deployment: Deployment, entry: ChangedService): ServiceProgress {
  const { stack, status } = deployment;
  const { name, serviceId, action, before } = entry;
  const service = view.services.get(serviceId);
  const state = service && !service.pendingDelete ? stateOf(view, service) : undefined;
  const readiness = state && readinessOf(state);
  const counts = { name, ...countsOf(readiness ?? { ready: 0, desired: 0 }) };
  const isDeferred = entry.isDeferred && status.result === undefined;
  const peer = isDeferred && peerAheadOf(view, deployment, entry);
  if (peer)
    return { ...counts, phase: 'waiting', detail: `waits for ${peer.service.spec.name} to roll back` };
  const reader = isDeferred && before && readerText(view, deployment, before);
  if (reader) return { ...counts, phase: 'waiting', detail: reader };
  if (isDeferred)
    return {
      ...counts,
      phase: 'going-back',
      detail: `first finishes its work on data; "shoal stack abort ${stack}" stops it now`,
    };
  if (entry.isKept && status.failure?.service !== name)
    return { ...counts, ...phaseOfKept(view, entry, counts) };
  if (!goesBack(entry)) {
    const isFailed = entry.isLeft === true || status.failure?.service === name;
    return { ...counts, phase: isFailed ? 'failed' : action === 'run' ? 'done' : 'unchanged' };
  }
  if (status.result !== undefined) return { ...counts, phase: 'went-back' };
  const detail =
    before && state && readiness ? whatIsAwaited(state, readiness) : service && 'is being removed';
  return detail === undefined
    ? { ...counts, phase: 'went-back' }
    : { ...counts, phase: 'going-back', detail };
}

/** Names the step or job for which the change of a directory waits. */
function readerText(view: StoreView, deployment: Deployment, spec?: ServiceSpec): string | undefined {
  const { stack, status } = deployment;
  const readers = status.files ? awaitedReaders({ view, deployment, nowMs: status.stageSinceMs }, spec) : [];
  const reader = readers.find(({ name }) => name !== spec?.name) ?? (status.failure ? undefined : readers[0]);
  const way = status.failure ? `; "shoal stack abort ${stack}" ends the wait` : '';
  return reader && `waits for ${reader.name}, which still uses the files that are to change${way}`;
}

function summaryOf(view: StoreView, deployment: Deployment, services: readonly ServiceProgress[]): string {
  const { status } = deployment;
  if (status.result !== undefined) return summaryOfResult(deployment);
  const detailed = services.filter(({ detail }) => detail !== undefined);
  const busy = detailed.find(({ phase }) => phase !== 'waiting') ?? detailed[0];
  const writes = status.files && directoriesOf(view, deployment).some(hasPendingFiles);
  const awaited = busy
    ? `${busy.name}: ${busy.detail}`
    : (readerText(view, deployment) ??
      (writes ? "waits for the nodes to write the project's files" : undefined));
  switch (status.stage) {
    case 'waiting':
      return summaryOfWait(view, deployment);
    case 'fetching':
      return 'the nodes fetch the images';
    case 'backing-up':
      return backupSummaryOf(view, deployment);
    case 'updating':
      return awaited ?? 'the services are being updated';
    case 'observing':
      return awaited ?? 'the new tasks are observed for failures';
    case 'removing':
      return 'waits for the tasks of removed services to stop';
    case 'going-back':
      return `rolling back${awaited ? `: ${awaited}` : ''}`;
  }
}

function summaryOfWait(view: StoreView, deployment: Deployment): string {
  const { stack, number, spec, status } = deployment;
  const [first] = view.deployments.unfinishedOf(stack);
  if (first && first.number !== number) return `waits for deployment ${first.number} to end`;
  const [step] = stepsLeftRunning(view, deployment, status.stageSinceMs);
  if (step === undefined) return 'is about to begin';
  // After the abort, a rollback without a number would restore the version that runs now.
  const again =
    spec.restores === undefined ? 'shoal deploy' : `shoal stack rollback ${stack} ${spec.restores}`;
  return `waits for ${step.name}, which may be migrating data. To stop it halfway, run "shoal stack abort ${stack}", "shoal stop ${step.name}" and "${again}"`;
}

function summaryOfResult(deployment: Deployment): string {
  const { result, failure, goingBackError, changed, unjudged } = deployment.status;
  if (result === 'succeeded') return `succeeded${unjudgedText(unjudged)}`;
  if (result === 'replaced') return 'was replaced by a later deployment';
  const cause = failure === undefined ? 'was aborted' : `failed: ${failure.message}`;
  if (goingBackError !== undefined) return `${cause}; the stack is not as it was before: ${goingBackError}`;
  const kept = keptNamesOf(deployment);
  if (kept.length > 0) return `${cause}; new services stay so that their data is kept: ${kept.join(', ')}`;
  return `${cause}; ${changed.some(goesBack) ? 'the stack is as it was before' : 'no service was changed'}`;
}
