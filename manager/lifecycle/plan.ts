import type { LifecycleVerb, LifecycleView } from '#proto/api/services.ts';
import { refused } from '#proto/base/errors.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { isScheduled } from '#proto/types/job-schedule.ts';
import type { Revision, Service } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isJob } from '#proto/types/specs.ts';
import { restartsOf } from '../deployments/plan/restarts.ts';
import { isRestarting } from '../orchestrator/dependencies/origin.ts';
import { joinersOf } from '../orchestrator/dependencies/partners.ts';
import { passesFilesOn } from '../orchestrator/inheritance.ts';
import { hasFirstStart } from '../orchestrator/lifecycle.ts';
import { desiredOf, isUpdating } from '../orchestrator/rollout/readiness.ts';
import { isPaused, type ServiceState, updateConfigOf } from '../orchestrator/service-state.ts';
import { activeOf } from '../orchestrator/slots.ts';
import { stackOf } from '../orchestrator/stacks.ts';
import { hasFinished, startChanges } from '../orchestrator/stops.ts';
import { haveSameTasks } from '../orchestrator/task-difference.ts';
import { forcedSpecOf, restartMarkOf } from '../orchestrator/updates/spec-writes.ts';
import { dumpersOf } from '../orchestrator/volumes/operations/backup-schedule.ts';
import { lossesOfStart } from '../orchestrator/volumes/stopped-users.ts';
import { slotOrderOf } from '../orchestrator/volumes/writers.ts';
import type { Change } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';

/* Decides what a stop, start or restart does to one service. Each may be repeated. Pure. */

export interface LifecyclePlan {
  readonly action: LifecycleView['Action'];
  readonly changes?: readonly Change[];
  readonly notes?: readonly string[];
  /** What the end of the present tasks can cost; absent if the plan ends none. */
  readonly risks?: readonly string[];
}

/** Throws FAILED_PRECONDITION if the request would disturb a deployment, or roll out another version. */
export function planLifecycle(verb: LifecycleVerb, state: ServiceState, nowMs: number): LifecyclePlan {
  const { spec, stopped } = state.service;
  refuseDuringDeployment(verb, state);
  if (stopped) return verb === 'stop' ? { action: 'stop' } : planStart(state, nowMs);
  if (isScheduled(spec)) return verb === 'stop' ? planStop(state) : skipped('it is a cron job');
  if (isJob(spec.mode)) return skipped('it is a job');
  if (hasFinished(state))
    return skipped(`it has completed${verb === 'stop' ? '' : howToRunAgain(spec.name)}`);
  if (verb === 'stop') return planStop(state);
  if (state.service.asleep) return skipped('it is asleep, and the next request starts it');
  if (desiredOf(spec) === 0) return skipped(`it has 0 replicas, which "shoal scale ${spec.name}=1" changes`);
  return verb === 'start' ? planStart(state, nowMs) : planRestart(state, nowMs);
}

function howToRunAgain(name: string): string {
  return `, and "docker service update --force ${name}" runs it again`;
}

function skipped(reason: string): LifecyclePlan {
  return { action: 'none', notes: [reason] };
}

function refuseDuringDeployment(verb: LifecycleVerb, { view, service }: ServiceState): void {
  const [running] = view.deployments.unfinishedOf(stackOf(service) ?? '');
  if (running === undefined) return;
  throw refused(
    `cannot ${verb} service ${service.spec.name} during deployment ${running.number}: wait for its end, or run "shoal stack abort ${running.stack}"`,
  );
}

function planStart(state: ServiceState, nowMs: number): LifecyclePlan {
  return {
    action: 'start',
    changes: [...startChanges(state.service), ...restartsOf(state, nowMs)],
    notes: lossesOfStart(state.view, state.service),
  };
}

function planStop(state: ServiceState): LifecyclePlan {
  const { view, service } = state;
  const changes: Change[] = [{ kind: 'setStopped', serviceId: service.id, on: true }];
  if (isJob(service.spec.mode)) return { action: 'stop', changes };
  const notes = view.volumes
    .byService(service.id)
    .filter((volume) => dumpersOf(view, volume).some(({ id }) => id === service.id))
    .map(({ id }) => `backups of volume ${id} wait for the start, because its dump needs a running task`);
  const ofUpdate = runsOtherVersion(state)
    ? ['its update is unfinished, and the old version may not start again']
    : [];
  const ofJoiners = joinerNotes(state, 'is down until the start');
  return {
    action: 'stop',
    changes,
    notes: [...ofJoiners, ...notes],
    risks: [...risksOf(state), ...ofUpdate],
  };
}

/** Its revision stays in its deployment, so that a rollback of the stack looks past it. */
function planRestart(state: ServiceState, nowMs: number): LifecyclePlan {
  const { view, service } = state;
  const { id, spec, specVersion } = service;
  if (isRestarting(service)) return { action: 'restart' };
  if (isUpdating(service) || runsOtherVersion(state))
    throw refused(
      `cannot restart service ${spec.name} while its update is ${isPaused(service) ? 'paused: deploy a version that runs' : 'in progress: wait for its end'}, or run "shoal service rollback ${spec.name}"`,
    );
  const { deployment } = view.revision(id, specVersion) ?? {};
  const changes: Change[] = [
    { kind: 'putService', service: { id, spec: forcedSpecOf(spec) } },
    {
      kind: 'annotateSpec',
      serviceId: id,
      ...restartMarkOf(state, nowMs),
      ...(deployment !== undefined && { deployment }),
    },
  ];
  const notes = [...downtimeOf(state), ...joinerNotes(state, 'restarts too')];
  return { action: 'restart', changes, notes, risks: risksOf(state) };
}

/** Whether an unfinished update has left tasks that differ from the spec by more than a restart. */
function runsOtherVersion({ view, service, slots }: ServiceState): boolean {
  if (!isUpdating(service) && !isPaused(service)) return false;
  const unforced = (row: Revision): Revision => ({ ...row, task: { ...row.task, forceUpdate: 0 } });
  const current = view.revision(service.id, service.specVersion);
  return [...new Set(slots.flatMap(activeOf).map(({ specVersion }) => specVersion))]
    .map((version) => view.revision(service.id, version))
    .some((row) => !row || !current || !haveSameTasks(unforced(row), unforced(current)));
}

function joinerNotes({ view, service }: ServiceState, effect: string): string[] {
  return joinersOf(view, service).map(
    ({ spec }) => `service ${spec.name} runs in its namespaces, and ${effect}`,
  );
}

export function joinerRisk({ spec }: Service, risk: string): string {
  return `service ${spec.name} runs in its namespaces and would stop too, but ${risk}`;
}

function risksOf({ view, service }: ServiceState): string[] {
  const ofJoiners = joinersOf(view, service).flatMap((joiner) =>
    dataRisksOf(view, joiner).map((risk) => joinerRisk(joiner, risk)),
  );
  return [...dataRisksOf(view, service), ...ofJoiners];
}

function dataRisksOf(view: StoreView, service: Service): string[] {
  const ofVolumes = view.volumes.byService(service.id).flatMap((volume) => {
    const kind = volume.operation?.kind;
    const needsTask = kind === 'restore' || (kind === 'backup' && dumpersOf(view, volume).length > 0);
    return needsTask ? `a ${kind} of volume ${volume.id} is in progress` : [];
  });
  return hasFirstStart(view, service)
    ? ['it is not healthy yet, and may still be initialising a new volume', ...ofVolumes]
    : ofVolumes;
}

function downtimeOf(state: ServiceState): string[] {
  const { service, slots } = state;
  const atOnce = updateConfigOf(service).parallelism || slots.length;
  const overlaps =
    !settingsOf(service.spec).joins && slots.every((slot) => slotOrderOf(state, slot) === 'start-first');
  if (slots.length > atOnce) return [];
  if (overlaps && !passesFilesOn(service.spec))
    return settingsOf(service.spec).makesRoom
      ? ['if no node has room for its new task, it is down until that task runs']
      : [];
  const ofRoutes = routesOf(service.spec).length > 0 ? '; its routes hold requests meanwhile' : '';
  const remedy = `"shoal service update --force ${service.spec.name}" has no downtime, but discards its files outside volumes`;
  return [`it is down until its new task runs (stop-first)${ofRoutes}`, ...(overlaps ? [remedy] : [])];
}
