import { ShoalError } from '#proto/base/errors.ts';
import type { Service } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { keptSpecOf } from '../store/kept-spec.ts';
import type { StoreView } from '../store/view.ts';

/*
 * The spec history of services, by service and by stack deployment. Pure.
 */

export interface ServiceRevision {
  readonly number: number;
  readonly createdAtMs: number;
  readonly spec: ServiceSpec;
  /** The last message of the update to this spec. Absent if no tasks were updated. */
  readonly outcome?: string;
  readonly deployment?: number;
}

/** A service with the spec to go back to. */
export interface RestoredSpec {
  readonly service: Service;
  readonly spec: ServiceSpec;
}

/** Returns the kept specs of a service and its current one, the oldest first. */
export function revisionsOf(view: StoreView, service: Service): readonly ServiceRevision[] {
  const revisions: ServiceRevision[] = [];
  for (const row of view.revisionsOf(service.id)) {
    const { createdAtMs, deployment } = row;
    const isCurrent = row.specVersion === service.specVersion;
    const spec = isCurrent ? service.spec : keptSpecOf(row);
    if (spec === undefined) continue;
    const outcome = isCurrent ? currentOutcome(service) : row.outcome;
    revisions.push({
      number: row.number ?? 1,
      createdAtMs,
      spec,
      ...(outcome !== undefined && { outcome }),
      ...(deployment !== undefined && { deployment }),
    });
  }
  return revisions;
}

function currentOutcome({ update, specVersion }: Service): string | undefined {
  return update?.targetVersion === specVersion ? update.message : undefined;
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
  if (found === revisions.at(-1))
    throw new ShoalError('FAILED_PRECONDITION', `service ${name} has revision ${number} already`);
  return found.spec;
}

/** A group of changes to a stack's services made in quick succession, for example by one `docker stack deploy`. */
export interface Deployment {
  readonly number: number;
  readonly endedAtMs: number;
  /** The services that it changed, by name. */
  readonly changed: readonly { readonly service: Service; readonly revision: ServiceRevision }[];
}

/**
 * Returns the deployments of a stack whose specs are all still kept, oldest first. Throws NOT_FOUND for an unknown stack.
 */
export function deploymentsOf(view: StoreView, stack: string): readonly Deployment[] {
  const histories = historiesOf(view, stack);
  const since = Math.max(0, ...histories.map(({ revisions }) => firstKnown(revisions)));
  const changes = histories.flatMap(({ service, revisions }) =>
    revisions.flatMap((revision) => {
      const { deployment = 0 } = revision;
      return deployment < since || deployment === 0 ? [] : [{ deployment, change: { service, revision } }];
    }),
  );
  return [...Map.groupBy(changes, ({ deployment }) => deployment)]
    .sort(([a], [b]) => a - b)
    .map(([number, its]) => ({
      number,
      endedAtMs: Math.max(...its.map(({ change }) => change.revision.createdAtMs)),
      changed: its.map(({ change }) => change),
    }));
}

interface History {
  readonly service: Service;
  readonly revisions: readonly ServiceRevision[];
}

function historiesOf(view: StoreView, stack: string): History[] {
  const services = view.services
    .byPrefix(`${stack}_`)
    .filter(({ spec }) => spec.labels?.[STACK_LABEL] === stack);
  if (services.length === 0)
    throw new ShoalError('NOT_FOUND', `stack ${stack} not found: it has no services`);
  return services.map((service) => ({ service, revisions: revisionsOf(view, service) }));
}

/** Returns the deployment of a service's oldest kept spec; 0 if all specs since its creation are kept. */
function firstKnown([first]: readonly ServiceRevision[]): number {
  return first === undefined || first.number === 1 ? 0 : (first.deployment ?? 0);
}

/**
 * Returns the specs that restore a stack to its state after deployment `number` (default: the second to last). Services that
 * are unchanged since then or were created later are left out. Throws NOT_FOUND for an unknown deployment.
 */
export function specsOfDeployment(view: StoreView, stack: string, number?: number): readonly RestoredSpec[] {
  const deployments = deploymentsOf(view, stack);
  const wanted = number ?? deployments.at(-2)?.number;
  if (wanted === undefined)
    throw new ShoalError('FAILED_PRECONDITION', `stack ${stack} has no deployment before the last one`);
  if (!deployments.some((each) => each.number === wanted))
    throw new ShoalError(
      'NOT_FOUND',
      `stack ${stack} has no deployment ${wanted}: it has ${deployments.map((each) => each.number).join(', ')}`,
    );
  return historiesOf(view, stack).flatMap(({ service, revisions }) => {
    const then = revisions.findLast(({ deployment = 0 }) => deployment <= wanted);
    return then === undefined || then === revisions.at(-1) ? [] : [{ service, spec: then.spec }];
  });
}

/** Returns the number that the next deployment of a stack gets. */
export function nextDeploymentNumber(view: StoreView, stack: string): number {
  const numbers = view.services
    .byPrefix(`${stack}_`)
    .filter(({ spec }) => spec.labels?.[STACK_LABEL] === stack)
    .flatMap(({ id }) => view.revisionsOf(id).map(({ deployment = 0 }) => deployment));
  return Math.max(view.deployments.byStack(stack).at(-1)?.number ?? 0, ...numbers) + 1;
}
