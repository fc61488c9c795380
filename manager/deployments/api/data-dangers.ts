import { dataMountsOf, exclusiveDataOf, replicasMaxOf } from '#proto/types/dangers.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { lostWrites } from '../../control/preparation/container-data.ts';
import { mountName, newDataOf } from '../../control/preparation/mounts.ts';
import { stackOf } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import type { Outline } from './outline.ts';

/* Finds the data that a deployment abandons or revives. */

function sourcesOf(spec: ServiceSpec): (string | undefined)[] {
  return dataMountsOf(spec).map(({ source }) => source);
}

/** Returns the specs that the stack's services have after the deployment. */
function specsAfter(view: StoreView, { deployment: { stack, spec }, removed }: Outline): ServiceSpec[] {
  const named = new Set([...spec.services, ...removed.map((each) => each.spec)].map(({ name }) => name));
  const others = [...view.services.all()].filter(
    (each) => stackOf(each) === stack && !each.pendingDelete && !named.has(each.spec.name),
  );
  return [...spec.services, ...others.map((each) => each.spec)];
}

/** Whether a service has data to which no service of the stack writes after the deployment. */
export function abandonsData(view: StoreView, outline: Outline, spec: ServiceSpec): boolean {
  const written = new Set(specsAfter(view, outline).flatMap(sourcesOf));
  const service = view.services.byName(spec.name);
  if (service !== undefined && lostWrites(view, service).length > 0) return true;
  return sourcesOf(spec).some((source) => !written.has(source));
}

/**
 * Describes the danger if several replicas begin to write to data that exists, and that the stack does not use now. Only a
 * first start with several tasks shows that the data allows that. A rollback brings today's replicas to it.
 */
export function joiningReplicas(
  view: StoreView,
  stack: string,
  spec: ServiceSpec,
  isRollback: boolean,
): string[] {
  const replicas = replicasMaxOf(spec);
  const mayNeedOneWriter = (source: string): boolean => {
    const { data, firstStart } = view.volumes.get(source) ?? {};
    const firstWriters = firstStart?.taskIds.length ?? 0;
    return isRollback || firstWriters === 1 || (firstWriters === 0 && data !== undefined && !data.isUnused);
  };
  return (replicas < 2 ? [] : newDataOf(view, stack, spec))
    .filter(({ source = '' }) => exclusiveDataOf(spec).includes(source) && mayNeedOneWriter(source))
    .map(
      (mount) =>
        `${replicas} replicas would write to ${mountName(mount)}. That suits uploaded files, but corrupts a database`,
    );
}

/** Describes what a rollback revives: data that the stack has stopped using, such as a database from before a major upgrade. */
export function revivedData(view: StoreView, stack: string, spec: ServiceSpec): string[] {
  return newDataOf(view, stack, spec).map(
    (mount) =>
      `the service returns to ${mountName(mount)}, which lacks all that was written since the stack stopped using it`,
  );
}
