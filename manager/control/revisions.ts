import { refused, ShoalError } from '#proto/base/errors.ts';
import { AUTOMATIC } from '#proto/types/access/audit.ts';
import type { Service } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { Verdict } from '#proto/types/verdict.ts';
import { type JudgedRevision, judgedRevisionsOf } from '../orchestrator/rollout/verdicts.ts';
import { currentUpdateOf } from '../orchestrator/service-state.ts';
import { servicesOfStack } from '../orchestrator/stacks.ts';
import { keptSpecOf } from '../store/kept-spec.ts';
import type { StoreView } from '../store/view.ts';

/* The spec history of services. Pure. */

export interface ServiceRevision extends Omit<JudgedRevision, 'row'> {
  readonly number: number;
  readonly specVersion: number;
  readonly createdAtMs: number;
  readonly spec: ServiceSpec;
  /** The last message of the update to this spec. Absent if no tasks were updated. */
  readonly outcome?: string;
  /** The stack's deployment that wrote this spec. For an automatic rollback, the one whose update has failed. */
  readonly deployment?: number;
  /** The caller who has written this spec, or AUTOMATIC. Absent in revisions from before 0.4.0. */
  readonly author?: string;
}

/** Returns the kept specs of a service and its current one, the oldest first. */
export function revisionsOf(view: StoreView, service: Service): readonly ServiceRevision[] {
  const revisions: ServiceRevision[] = [];
  const judged = judgedRevisionsOf(view, service);
  for (const [index, { row, isRollback, keepsTasks }] of judged.entries()) {
    const { createdAtMs, specVersion } = row;
    const isCurrent = specVersion === service.specVersion;
    const spec = isCurrent ? service.spec : keptSpecOf(row);
    if (spec === undefined) continue;
    // The store gives a rollback the next number, but it belongs to the deployment that has failed.
    const deployment = (isRollback ? revisions.at(-1) : row)?.deployment;
    const outcome = isCurrent ? currentUpdateOf(service)?.message : row.outcome;
    const author = row.author ?? (isRollback ? AUTOMATIC : undefined);
    revisions.push({
      ...{ number: row.number ?? 1, specVersion, createdAtMs, spec, isRollback, keepsTasks },
      verdict: sharedVerdictOf(judged.slice(index)),
      ...(author !== undefined && { author }),
      ...(outcome !== undefined && { outcome }),
      ...(deployment !== undefined && { deployment }),
    });
  }
  return revisions;
}

/** A rollout that has continued with the next spec, as after scaling, has the verdict of that. */
function sharedVerdictOf([own, ...later]: readonly JudgedRevision[]): Verdict | undefined {
  const isContinued = own?.verdict?.isCutShort && later[0]?.keepsTasks;
  return isContinued ? sharedVerdictOf(later) : own?.verdict;
}

/** Returns the spec of a revision. Throws NOT_FOUND if it is not kept, FAILED_PRECONDITION if it is the current one. */
export function specOfRevision(view: StoreView, service: Service, number: number): ServiceSpec {
  const revisions = revisionsOf(view, service);
  const found = revisions.find((revision) => revision.number === number);
  const { name } = service.spec;
  if (found === undefined)
    throw new ShoalError(
      'NOT_FOUND',
      `service ${name} has no revision ${number}: it has ${revisions.map((each) => each.number).join(', ')}`,
    );
  if (found === revisions.at(-1)) throw refused(`service ${name} has revision ${number} already`);
  return found.spec;
}

/** Returns the number that the next deployment of a stack gets. */
export function nextDeploymentNumber(view: StoreView, stack: string): number {
  const written = servicesOfStack(view, stack).flatMap((service) => revisionsOf(view, service));
  const stored = view.deployments.byStack(stack).at(-1)?.number ?? 0;
  return written.reduce((last, { deployment = 0 }) => Math.max(last, deployment), stored) + 1;
}
