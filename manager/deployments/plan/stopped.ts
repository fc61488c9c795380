import type { ChangedService } from '#proto/types/deployment.ts';
import type { Service } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { joinersOf } from '../../orchestrator/dependencies/partners.ts';
import { hasFirstStart, keepsData } from '../../orchestrator/lifecycle.ts';
import { presentService } from '../../orchestrator/plan-difference.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import { withPrerequisites } from '../../orchestrator/steps.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import { busyUntilMs } from './spared.ts';
import type { Step, StepInput } from './step.ts';

/* A rollback stops the services that the deployment has started after `shoal stop`. */

/** Stops a service before its old version starts, unless that has to show that it still reads its data, or others need it. */
export function earlyStopOf(input: StepInput, entry: ChangedService): Change[] {
  const { view, deployment, nowMs } = input;
  const service = startedService(view, entry);
  if (service === undefined) return [];
  // The stop of a cron job ends no run.
  if (isJob(service.spec.mode)) return [stop(service)];
  const mustRun =
    keepsData(view, service) ||
    busyUntilMs(input, entry) > nowMs ||
    isNeeded(view, service, servicesOfStack(view, deployment.stack));
  return mustRun ? [] : [stop(service)];
}

/** Stops the next services in the reverse order of their dependencies. The last ones stop with `end`, which has the result. */
export function stopBefore(end: Step, input: StepInput, staying: ReadonlySet<string>): Step {
  const { view, deployment, nowMs } = input;
  const { status } = deployment;
  const entries = status.changed.filter((entry) => !staying.has(entry.name) && startedService(view, entry));
  const untilMs = Math.max(0, ...entries.map((entry) => busyUntilMs(input, entry)));
  if (untilMs > nowMs) return { status, requeueAtMs: untilMs };
  const open = entries
    .flatMap((entry) => startedService(view, entry) ?? [])
    .filter((each) => ![each, ...joinersOf(view, each)].some((one) => isLoading(view, one)));
  const next = open.filter((service) => !isNeeded(view, service, open));
  if (next.length === 0 || next.length === open.length)
    return { ...end, changes: [...open.map(stop), ...(end.changes ?? [])] };
  const changed = status.changed.map(({ hasRun, ...entry }) => ({
    ...entry,
    // An old version that fails for want of a stopped service is no reason to return to the new one.
    ...(hasRun && entry.isLeft && { hasRun }),
    ...(next.some(({ id }) => id === entry.serviceId) && { atMs: nowMs }),
  }));
  return { status: { ...status, changed }, changes: next.map(stop) };
}

function startedService(view: StoreView, { serviceId, wasStopped }: ChangedService): Service | undefined {
  const service = wasStopped ? presentService(view, serviceId) : undefined;
  return service?.stopped ? undefined : service;
}

/** Whether a stop could leave an import half done. */
function isLoading(view: StoreView, service: Service): boolean {
  const volumes = view.volumes.byService(service.id);
  return hasFirstStart(view, service) || volumes.some(({ operation }) => operation?.kind === 'restore');
}

function isNeeded(view: StoreView, service: Service, among: readonly Service[]): boolean {
  const others = among.filter(({ id }) => id !== service.id);
  return withPrerequisites(view, others).has(service);
}

function stop({ id }: Service): Change {
  return { kind: 'setStopped', serviceId: id, on: true };
}
