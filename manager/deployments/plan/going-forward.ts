import type { ChangedService } from '#proto/types/deployment.ts';
import type { Service } from '#proto/types/objects.ts';
import { hasFailed } from '#proto/types/verdict.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { judgeRollout } from '../../orchestrator/rollout/judge.ts';
import { isUpdating } from '../../orchestrator/rollout/readiness.ts';
import { judgeRoutes } from '../../orchestrator/rollout/routes.ts';
import { verdictChange } from '../../orchestrator/rollout/verdicts.ts';
import { isPaused } from '../../orchestrator/service-state.ts';
import { leavingServices } from '../../orchestrator/stacks.ts';
import type { Change } from '../../store/changes.ts';
import { awaitDirectories, awaitedReaders } from './directories.ts';
import { fail } from './going-back.ts';
import { interferenceMessage, interferenceWith, removedService } from './interference.ts';
import { causeOfLostRun, causeOfUnfitRollback, repeatLostRuns } from './lost-runs.ts';
import { isWritten, Members, type WrittenMember } from './members.ts';
import { movedPortsOf } from './moved-ports.ts';
import { restartsOf } from './restarts.ts';
import { cutMarkOf, stepsLeftRunning } from './running-steps.ts';
import {
  enter,
  finish,
  removal,
  stoppingUntilMs,
  type Transition,
  type TransitionInput,
  withStatus,
} from './transition.ts';
import {
  type Cause,
  causeOfStoppedUpdate,
  failureOf,
  isUnjudged,
  neighboursUpAtMs,
  policyOf,
  withRequestsBefore,
} from './verdicts.ts';
import { planWrites, whyImpossible, withEntries } from './writes.ts';

/* The stages of a deployment while nothing has failed. */

export function begin(input: TransitionInput): Transition {
  const { view, deployment } = input;
  const members = new Members(view, deployment);
  const cause = whyImpossible(input, members) ?? causeOfUnfitRollback(input, members);
  if (cause !== undefined) return fail(input, cause);
  const steps = stepsLeftRunning(view, deployment, input.nowMs);
  if (steps.length > 0)
    return { status: deployment.status, requeueAtMs: Math.min(...steps.map(({ untilMs }) => untilMs)) };
  const existing = deployment.spec.services.flatMap(({ name }) => (view.services.byName(name) ? name : []));
  const movedPorts = movedPortsOf(input);
  // The images of a deployment that is restored were kept, and a rollback is urgent.
  return {
    status: {
      ...enter(input, deployment.spec.restores === undefined ? 'fetching' : 'updating'),
      existing,
      ...(movedPorts.length > 0 && { movedPorts }),
    },
  };
}

export function awaitImages(input: TransitionInput): Transition {
  const { deployment, imageFetches } = input;
  const fetch = imageFetches === undefined ? ({ state: 'done' } as const) : imageFetches.get(deployment.id);
  const cause =
    fetch?.state === 'failed' ? { service: fetch.service, message: fetch.message } : causeOfRemoval(input);
  if (cause !== undefined) return fail(input, cause);
  const next = deployment.spec.backsUp ? 'backing-up' : 'updating';
  return { status: fetch?.state === 'done' ? enter(input, next) : deployment.status };
}

function causeOfRemoval({ view, deployment }: TransitionInput): Cause | undefined {
  const service = removedService(view, deployment);
  return service === undefined ? undefined : { service, message: interferenceMessage(service, 'removed') };
}

/** The stages `updating` and `observing`. */
export function update(given: TransitionInput): Transition {
  const input = withOldRequests(given);
  const { view, deployment } = input;
  const { status } = deployment;
  const members = new Members(view, deployment);
  const written = members.all.filter(isWritten);
  const checks = written.map((member) => check(input, members, member));
  const failed = checks.find(({ cause }) => cause);
  const cause = causeOfRemoval(input) ?? failed?.cause ?? causeOfLostRun(input, members);
  if (cause !== undefined) return after(failed?.changes ?? [], fail(input, cause));
  const repetition = repeatLostRuns(input, members);
  if (repetition !== undefined) return repetition;
  const writes = status.stage === 'updating' ? planWrites(input, members) : undefined;
  if (writes !== undefined) return 'status' in writes ? writes : fail(input, writes);
  const isOpen = status.stage === 'updating' && members.all.some((member) => members.isUnwritten(member));
  const isUp = !isOpen && written.every(({ readiness }) => readiness?.isUp);
  if (isUp && status.stage === 'updating') return { status: enter(input, 'observing') };
  if (isUp && checks.every(({ changes }) => changes)) return endObserving(input, written, checks);
  const restartsAtMs = written.map((member) => neighboursUpAtMs(members, member));
  const readUntilMs = isOpen ? awaitedReaders(input).map(({ untilMs }) => untilMs) : [];
  const laterMs = [stoppingUntilMs(input), ...restartsAtMs, ...readUntilMs].filter(
    (atMs) => atMs > input.nowMs,
  );
  return {
    status,
    changes: isUp ? [] : written.flatMap((member) => restartsOfMember(input, members, member)),
    requeueAtMs: Math.min(...laterMs, ...checks.flatMap(({ dueAtMs }) => dueAtMs ?? [])),
  };
}

function endObserving(
  input: TransitionInput,
  written: readonly WrittenMember[],
  checks: readonly Check[],
): Transition {
  const files = awaitDirectories(input);
  if ('status' in files) return files;
  if (files.error !== undefined) return fail(input, { message: files.error });
  const unjudged = written.filter((member) => isUnjudged(input, member)).map(({ entry }) => entry.name);
  return after(
    checks.flatMap(({ changes = [] }) => changes),
    removeOthers(withStatus(input, { ...input.deployment.status, ...(unjudged.length > 0 && { unjudged }) })),
  );
}

/** A service that has crashed for want of a neighbour does not sit out its restart delay once that one runs. */
function restartsOfMember({ nowMs }: TransitionInput, members: Members, member: WrittenMember): Change[] {
  const { state, entry } = member;
  const upAtMs = neighboursUpAtMs(members, member);
  return state ? restartsOf(state, upAtMs <= nowMs ? Math.max(entry.atMs, upAtMs) : entry.atMs) : [];
}

function withOldRequests(input: TransitionInput): TransitionInput {
  const { view, deployment } = input;
  const changed = deployment.status.changed.map((entry) => {
    const service = view.services.get(entry.serviceId);
    return service ? withRequestsBefore(input, entry, stateOf(view, service)) : entry;
  });
  return withStatus(input, { ...deployment.status, changed });
}

function after(changes: readonly Change[], transition: Transition): Transition {
  return { ...transition, changes: [...changes, ...(transition.changes ?? [])] };
}

/** Where a written service stands: it has failed, it has a verdict that `changes` store, or it must be checked again. */
interface Check {
  readonly cause?: Cause;
  readonly changes?: readonly Change[];
  readonly dueAtMs?: number;
}

function check(input: TransitionInput, members: Members, member: WrittenMember): Check {
  const { state, entry } = member;
  const interference = interferenceWith(input.view, input.deployment, entry);
  if (state === undefined || interference === 'removed' || interference === 'changed') {
    const message = interferenceMessage(entry.name, interference === 'changed' ? 'changed' : 'removed');
    return { cause: { service: entry.name, message } };
  }
  if (interference === 'rolled-back') return { cause: causeOfStoppedUpdate(state) };
  const { service } = state;
  // Its update is judged when it starts.
  if (service.stopped) return { changes: [] };
  const { verdict, dueAtMs } = judgeRollout(state, policyOf(input, members, member, state), input);
  // A restart has written no spec, so it says nothing about one.
  const changes = verdict && entry.action !== 'restart' ? [verdictChange(service, verdict)] : [];
  if (verdict?.cause && hasFailed(verdict)) return { cause: failureOf(state, verdict.cause), changes };
  if (isPaused(service)) return { cause: causeOfStoppedUpdate(state) };
  // One late node is no reason to undo a deployment, so only the wait counts.
  const ofRoutes = verdict && judgeRoutes(state, input);
  if (ofRoutes && !ofRoutes.verdict) return { dueAtMs: ofRoutes.dueAtMs };
  return verdict && !isUpdating(service) ? { changes } : { dueAtMs };
}

/** Removes the services that have left the stack. From here on, the deployment cannot go back. */
function removeOthers(input: TransitionInput): Transition {
  const { view, deployment, nowMs } = input;
  const leaving = leavingServices(view, deployment);
  const entryOf = (service: Service): ChangedService => ({
    name: service.spec.name,
    serviceId: service.id,
    action: 'remove',
    atMs: nowMs,
    ...cutMarkOf(input, service),
  });
  return {
    status: {
      ...enter(input, 'removing'),
      changed: withEntries(deployment.status.changed, leaving.map(entryOf)),
    },
    changes: leaving.map(({ id }) => removal(id)),
  };
}

export function awaitRemoval(input: TransitionInput): Transition {
  const untilMs = stoppingUntilMs(input);
  return untilMs > input.nowMs
    ? { status: input.deployment.status, requeueAtMs: untilMs }
    : finish(input, 'succeeded');
}
