import type { StackBaseline, StackProblem } from '#proto/api/stacks.ts';
import { AUTOMATIC } from '#proto/types/access/audit.ts';
import type { Deployment, DeploymentSpec } from '#proto/types/deployment.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { hasFailed } from '#proto/types/verdict.ts';
import { revisionsOf } from '../../control/revisions.ts';
import { normalSpecOf } from '../../orchestrator/normal-spec.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import { isStackVacant } from '../removal/objects.ts';

/* Lets the command that started last win, however long the builds of others take. Pure. */

type Wanted = Pick<Deployment, 'stack' | 'spec'>;

export function baselineOf(view: StoreView, stack: string, nowMs: number): StackBaseline {
  return {
    Version: view.version,
    StartedAt: Math.floor(nowMs),
    Exists: !isStackVacant(view, stack),
  };
}

/** Returns a problem if the deployment would undo what someone has asked for after its command started. */
export function overtakenProblems(view: StoreView, wanted: Wanted, baseline?: StackBaseline): StackProblem[] {
  if (baseline === undefined) return [];
  const { stack, spec } = wanted;
  // The version keeps a step of the clock from making a finished deployment look new.
  const recent = view.deployments.byStack(stack).filter(({ version }) => version > baseline.Version);
  // A failed first deployment also leaves no services.
  if (baseline.Exists && isStackVacant(view, stack) && !recent.some(isUndone)) {
    const Message = `stack ${stack} was removed or has expired since this command started: to create it again, run the command again`;
    return [{ Message }];
  }
  const later =
    recent.findLast((row) => !isUndone(row) && startedAfter(row, baseline) && contradict(row.spec, spec)) ??
    directUpdates(view, wanted, baseline).at(-1);
  if (later === undefined) return [];
  const which = `deployment ${later.number}${later.author ? ` by ${later.author}` : ''}`;
  const Message = `${which} started after this command, which would undo it: see "shoal stack history ${stack}", update your files, and deploy again`;
  return [{ Message }];
}

function isUndone({ status: { result, stage } }: Deployment): boolean {
  return result === undefined ? stage === 'going-back' : result !== 'succeeded';
}

/** A rollback builds nothing, so it started when it was stored. A client that sent no baseline may have started at any time. */
function startedAfter({ spec, createdAtMs }: Deployment, { StartedAt }: StackBaseline): boolean {
  return (spec.restores === undefined ? (spec.startedAtMs ?? 0) : createdAtMs) > StartedAt;
}

function contradict(a: DeploymentSpec, b: DeploymentSpec): boolean {
  return a.services.some((each) => overwrites(b, each)) || b.services.some((each) => overwrites(a, each));
}

/** Whether a deployment removes a service, or gives it another `partOf`. */
function overwrites(
  { services, keepsOthers, inactive }: DeploymentSpec,
  service: ServiceSpec,
  partOf: (spec: ServiceSpec) => unknown = normalSpecOf,
): boolean {
  const own = services.find(({ name }) => name === service.name);
  return own ? !sameValue(partOf(own), partOf(service)) : !keepsOthers && !inactive?.includes(service.name);
}

/** Returns the deployments of `docker stack deploy` and `service update` since the baseline whose containers would be replaced. */
function directUpdates(
  view: StoreView,
  { stack, spec }: Wanted,
  { Version }: StackBaseline,
): { readonly number: number; readonly author: string | undefined }[] {
  const stored = new Set(view.deployments.byStack(stack).map(({ number }) => number));
  return servicesOfStack(view, stack)
    .filter((service) => service.specVersion > Version && overwrites(spec, service.spec, containerOf))
    .flatMap((service) =>
      revisionsOf(view, service).flatMap((revision, at, all) => {
        const { specVersion, deployment: number, author, verdict } = revision;
        if (specVersion <= Version || number === undefined || stored.has(number)) return [];
        const before = all[at - 1];
        const isChange = before
          ? !sameValue(containerOf(before.spec), containerOf(revision.spec))
          : revision.number === 1;
        return isChange && author !== AUTOMATIC && !hasFailed(verdict) ? [{ number, author }] : [];
      }),
    );
}

/** Scaling, a restart and the rotation of a secret or config leave this part as it is. */
function containerOf(spec: ServiceSpec): unknown {
  return { ...normalSpecOf(spec).task.container, secrets: [], configs: [] };
}
