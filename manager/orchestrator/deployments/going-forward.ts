import { UPDATE_DEFAULTS } from '#proto/types/defaults.ts';
import type { ChangedService } from '#proto/types/deployment.ts';
import type { Service } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { watchedSinceMs } from '#scheduler/slots.ts';
import { isPaused, type ServiceState } from '../service-state.ts';
import { isRunning } from '../slots.ts';
import { type Cause, causeOfStoppedUpdate, judge, type Verdict } from './failures.ts';
import { fail } from './going-back.ts';
import { interferenceMessage, interferenceWith, removedService } from './interference.ts';
import { isWritten, type Member, Members } from './members.ts';
import { isUpdating } from './readiness.ts';
import { restartsOf } from './restarts.ts';
import { leavingServices } from './stack.ts';
import { enter, finish, removal, type Step, type StepInput, stoppingUntilMs } from './step.ts';
import { planWrites, whyImpossible, withEntries } from './writes.ts';

/* The stages of a deployment while nothing has failed. */

/** A new database without a health check counts as running at once, but takes about this long to create its files. */
const FIRST_START_MS = 30_000;

export function begin(input: StepInput): Step {
  const { view, deployment } = input;
  const cause = whyImpossible(input, new Members(view, deployment));
  if (cause !== undefined) return fail(input, cause);
  const existing = deployment.spec.services.flatMap(({ name }) => (view.services.byName(name) ? name : []));
  // The images of a deployment that is restored were kept, and a rollback is urgent.
  return {
    status: { ...enter(input, deployment.spec.restores === undefined ? 'fetching' : 'updating'), existing },
  };
}

export function awaitImages(input: StepInput): Step {
  const { deployment, imageFetches } = input;
  const fetch = imageFetches === undefined ? ({ state: 'done' } as const) : imageFetches.get(deployment.id);
  const cause =
    fetch?.state === 'failed' ? { service: fetch.service, message: fetch.message } : causeOfRemoval(input);
  if (cause !== undefined) return fail(input, cause);
  return { status: fetch?.state === 'done' ? enter(input, 'updating') : deployment.status };
}

function causeOfRemoval({ view, deployment }: StepInput): Cause | undefined {
  const service = removedService(view, deployment);
  return service === undefined ? undefined : { service, message: interferenceMessage(service, 'removed') };
}

/** The stages `updating` and `observing`. */
export function update(input: StepInput): Step {
  const { view, deployment } = input;
  const { status } = deployment;
  const members = new Members(view, deployment);
  const written = members.all.filter(isWritten);
  const verdicts = written.map((member) => verdictOf(input, members, member));
  const cause = causeOfRemoval(input) ?? verdicts.find((verdict) => verdict.cause)?.cause;
  if (cause !== undefined) return fail(input, cause);
  const writes = status.stage === 'updating' ? planWrites(input, members) : undefined;
  if (writes !== undefined) return 'status' in writes ? writes : fail(input, writes);
  const isOpen = status.stage === 'updating' && members.all.some((member) => members.isUnwritten(member));
  if (!isOpen && written.every(({ readiness }) => readiness?.isUp))
    return status.stage === 'updating' ? { status: enter(input, 'observing') } : observe(input, written);
  return {
    status,
    changes: written.flatMap(({ state, entry }) => (state && entry ? restartsOf(state, entry.atMs) : [])),
    requeueAtMs: Math.min(...verdicts.map((verdict) => (verdict.cause ? 0 : verdict.dueAtMs))),
  };
}

function verdictOf({ view, deployment, nowMs }: StepInput, members: Members, member: Member): Verdict {
  const { wanted, state } = member;
  const entry = member.entry as ChangedService;
  const interference = interferenceWith(view, deployment, entry);
  if (state === undefined || interference === 'removed' || interference === 'changed') {
    const message = interferenceMessage(entry.name, interference === 'changed' ? 'changed' : 'removed');
    return { cause: { service: entry.name, message } };
  }
  if (interference === 'rolled-back') return { cause: causeOfStoppedUpdate(state, entry.atMs) };
  const verdict = judge(state, {
    nowMs,
    sinceMs: entry.atMs,
    answeredFromMs: answeredFromMs(members, member),
    failureRatioMax:
      entry.action === 'update' ? (wanted.update?.maxFailureRatio ?? UPDATE_DEFAULTS.maxFailureRatio) : 1,
  });
  return !verdict.cause && isPaused(state.service)
    ? { cause: causeOfStoppedUpdate(state, entry.atMs) }
    : verdict;
}

/** Returns from when the new services that a member depends on can be expected to answer; Infinity while one is starting. */
function answeredFromMs(members: Members, dependent: Member): number {
  const times = members
    .prerequisitesOf(dependent)
    .map(({ member: { state, readiness, entry, wanted }, condition }) => {
      if (state === undefined || entry === undefined || condition !== 'started' || isJob(wanted.mode))
        return 0;
      if (!readiness?.isUp) return Number.POSITIVE_INFINITY;
      return Math.max(
        lastStartMs(state, Number.POSITIVE_INFINITY),
        entry.action === 'create' ? entry.atMs + FIRST_START_MS : 0,
      );
    });
  return Math.max(0, ...times);
}

/** Returns when the last of a service's running tasks started. Only a restart after a failure counts beyond `untilMs`. */
function lastStartMs({ slots }: ServiceState, untilMs: number): number {
  return slots
    .flatMap(({ tasks }) => tasks.filter(isRunning))
    .map((task) => Math.min(watchedSinceMs(task), task.attempt ? Number.POSITIVE_INFINITY : untilMs))
    .reduce((last, ms) => Math.max(last, ms), 0);
}

/** Waits until every update has completed and the newest task has run for the time of observation. */
function observe(input: StepInput, written: readonly Member[]): Step {
  const { spec, status } = input.deployment;
  const states = written
    .flatMap(({ state }) => state ?? [])
    .filter(({ service }) => !isJob(service.spec.mode));
  if (states.some(({ service }) => isUpdating(service))) return { status };
  const endsAtMs =
    Math.max(0, ...states.map((state) => lastStartMs(state, status.stageSinceMs))) + spec.observeMs;
  return endsAtMs > input.nowMs ? { status, requeueAtMs: endsAtMs } : removeOthers(input);
}

/** Removes the services that have left the stack. From here on, the deployment cannot go back. */
function removeOthers(input: StepInput): Step {
  const { view, deployment, nowMs } = input;
  const leaving = leavingServices(view, deployment);
  const entryOf = ({ id, spec }: Service): ChangedService => ({
    name: spec.name,
    serviceId: id,
    action: 'remove',
    atMs: nowMs,
  });
  return {
    status: {
      ...enter(input, 'removing'),
      changed: withEntries(deployment.status.changed, leaving.map(entryOf)),
    },
    changes: leaving.map(({ id }) => removal(id)),
  };
}

export function awaitRemoval(input: StepInput): Step {
  const untilMs = stoppingUntilMs(input);
  return untilMs > input.nowMs
    ? { status: input.deployment.status, requeueAtMs: untilMs }
    : finish(input, 'succeeded');
}
