import { UPDATE_DEFAULTS } from '#proto/types/defaults.ts';
import type { ChangedService, DeploymentFailure } from '#proto/types/deployment.ts';
import { type ErrorCounts, REQUESTS_EVERY_MS } from '#proto/types/ingress/measured-requests.ts';
import { followsCompose, settingsOf } from '#proto/types/settings/read.ts';
import { isJob } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import type { RolloutCause } from '#proto/types/verdict.ts';
import { FIRST_START_MS } from '../../orchestrator/first-starts/judge.ts';
import { isEndOfTask } from '../../orchestrator/rollout/causes.ts';
import { lastStartMs } from '../../orchestrator/rollout/judge.ts';
import { limitOf, type RolloutPolicy, startPolicy } from '../../orchestrator/rollout/policies.ts';
import { areEnoughToJudge, whyNewTasksAreWorse } from '../../orchestrator/rollout/requests.ts';
import { stoppingVerdictOf } from '../../orchestrator/rollout/verdicts.ts';
import type { ServiceState } from '../../orchestrator/service-state.ts';
import { haveSameTasks } from '../../orchestrator/task-difference.ts';
import type { Members, WrittenMember } from './members.ts';
import { takesOverPort } from './moved-ports.ts';
import type { TransitionInput } from './transition.ts';

/* The policy by which a deployment has its services judged, and what it makes of their verdicts. */

/** A port that has moved to a new service is down while its tasks are tried again, so only early failures get another try. */
const TAKEOVER_RETRIES_MS = 30_000;

export type Cause = Omit<DeploymentFailure, 'stage' | 'logLines'>;

export function policyOf(
  input: TransitionInput,
  members: Members,
  member: WrittenMember,
  state: ServiceState,
): RolloutPolicy {
  const { wanted, entry } = member;
  const { spec, status } = input.deployment;
  const ratio = wanted.update?.maxFailureRatio ?? UPDATE_DEFAULTS.maxFailureRatio;
  const { requestsBefore } = entry;
  const own = newRequestsOf(input, state);
  const worse = own && requestsBefore && whyNewTasksAreWorse(wanted, own, requestsBefore);
  return {
    ...startPolicy(state, entry.atMs),
    // Nodes report the requests of the observation this much later.
    watchMs: spec.observeMs + (spec.observeMs > 0 && requestsBefore?.requests ? REQUESTS_EVERY_MS : 0),
    failureRatioMax: entry.action === 'update' ? ratio : 1,
    triesJobsOnce: true,
    failsOnOomKill: true,
    answeredFromMs: answeredFromMs(members, member),
    crashesUntilMs: neighboursUpAtMs(members, member),
    ...(entry.action === 'create' &&
      takesOverPort(input, wanted) && { retriesUntilMs: entry.atMs + TAKEOVER_RETRIES_MS }),
    startedByMs: status.stageSinceMs,
    notBeforeMs: status.stage === 'observing' ? 0 : Number.POSITIVE_INFINITY,
    obstacles: worse ? [limitOf(0, worse)] : [],
  };
}

function newRequestsOf(input: TransitionInput, state: ServiceState): ErrorCounts | undefined {
  const first = firstVersionOf(input, state);
  return input.requests?.recentOf(state.service.id)?.total((version) => version >= first);
}

/** Whether the requests of a member were to be compared, and were too few. */
export function isUnjudged(
  input: TransitionInput,
  { state, entry: { requestsBefore } }: WrittenMember,
): boolean {
  return Boolean(state && requestsBefore && !areEnoughToJudge(requestsBefore, newRequestsOf(input, state)));
}

/** Returns the entry with what the leader knows of the old tasks' requests. A new leader keeps what is stored. */
export function withRequestsBefore(
  input: TransitionInput,
  entry: ChangedService,
  state: ServiceState,
): ChangedService {
  const { view, service } = state;
  if (entry.requestsBefore === undefined) return entry;
  const first = firstVersionOf(input, state);
  const old = view.revisionsOf(service.id).findLast(({ specVersion }) => specVersion < first);
  const isOld = (version: number): boolean => {
    const revision = version < first ? view.revision(service.id, version) : undefined;
    return old !== undefined && revision !== undefined && haveSameTasks(old, revision);
  };
  const known = input.requests?.recentOf(service.id)?.worst(isOld);
  const { requests, serverErrors } = entry.requestsBefore;
  const isNews =
    known && (known.requests > requests || known.serverErrors * requests > serverErrors * known.requests);
  return isNews ? { ...entry, requestsBefore: known } : entry;
}

/** Returns the version of the spec that the deployment has given a service. Scaling may have followed. */
function firstVersionOf({ deployment }: TransitionInput, { view, service }: ServiceState): number {
  const own = view.revisionsOf(service.id).findLast((row) => row.deployment === deployment.number);
  return own?.specVersion ?? service.specVersion;
}

/** Returns from when the new services that a member depends on can be expected to answer; Infinity while one is starting. */
function answeredFromMs(members: Members, dependent: WrittenMember): number {
  const times = members
    .prerequisitesOf(dependent)
    .map(({ member: { state, readiness, entry, wanted }, condition }) => {
      if (state === undefined || entry === undefined || condition !== 'started' || isJob(wanted.mode))
        return 0;
      if (!readiness?.isUp) return Number.POSITIVE_INFINITY;
      return Math.max(lastStartMs(state), entry.action === 'create' ? entry.atMs + FIRST_START_MS : 0);
    });
  return Math.max(0, ...times);
}

/**
 * Returns when the other new services that do not wait for a new member have started, at the latest at its deadline. A proxy
 * exits while the name of its upstream is unknown, and Compose restarts it until then.
 */
export function neighboursUpAtMs(members: Members, member: WrittenMember): number {
  const { wanted, entry, state: own } = member;
  if (entry.action !== 'create' || !followsCompose(wanted) || !hasCrashed(own)) return 0;
  const times = members.all
    .filter((other) => (other.entry ? other.entry.before === undefined : other.state === undefined))
    .filter((other) => !isJob(other.wanted.mode) && !members.dependsOn(other, member))
    .map(({ state, readiness }) => {
      // Two broken services must not wait for each other.
      if (hasCrashed(state)) return 0;
      return state && readiness?.isUp ? lastStartMs(state) : Number.POSITIVE_INFINITY;
    });
  return Math.min(Math.max(0, ...times), entry.atMs + settingsOf(wanted).updateDeadlineMs);
}

function hasCrashed(state: ServiceState | undefined): boolean {
  return state?.tasks.some((task) => task.state === TaskState.Failed) === true;
}

export function failureOf({ service }: ServiceState, { message, task }: RolloutCause): Cause {
  return { service: service.spec.name, message, ...(task && { task }) };
}

/** Returns the cause for an update that has paused or was rolled back. */
export function causeOfStoppedUpdate(state: ServiceState): Cause {
  const { spec, update } = state.service;
  const cause = stoppingVerdictOf(state.view, state.service)?.cause;
  if (cause !== undefined && isEndOfTask(cause)) return failureOf(state, cause);
  return failureOf(state, { kind: 'unknown', ...cause, message: `service ${spec.name}: ${update?.message}` });
}
