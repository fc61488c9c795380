import { ShoalError } from '#proto/base/errors.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import { isScheduled } from '#proto/types/job-schedule.ts';
import type { SecretOrConfig, Service } from '#proto/types/objects.ts';
import {
  isJob,
  type SecretOrConfigReference,
  type ServiceSpec,
  secretsAndConfigsOf,
} from '#proto/types/specs.ts';
import { isActive } from '#scheduler/slots.ts';
import { isStep } from '../orchestrator/roles.ts';
import {
  answersToName,
  asOtherVersion,
  asRevoked,
  idsForRollbacks,
  idsInUse,
  isRevoked,
  putSecretOrConfig,
  REPLACES,
  type SecretOrConfigKind,
  versionOf,
  withoutLabel,
  withReferences,
} from '../orchestrator/secret-versions.ts';
import { keptDeployments, stackOf } from '../orchestrator/stacks.ts';
import type { Change, Expectation } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';

/*
 * Replaces the data of a secret or config: the new version takes over the name, the previous one is kept as `NAME.1`,
 * `NAME.2`, … while specs, tasks or deployments use it, so that services can go back to it.
 * `orchestrator/rotations.ts` observes the updates. Pure.
 */

export interface Rotation {
  readonly changes: readonly Change[];
  readonly expects: readonly Expectation[];
  /** The services that are updated to the new version. */
  readonly services: readonly Service[];
}

/**
 * Plans a new version of a secret or config. Steps keep the old version if an update would run them
 * again. Throws CONFLICT during a deployment of its stack, which would put the old version back when it ends.
 */
export function planRotation(
  view: StoreView,
  kind: SecretOrConfigKind,
  object: SecretOrConfig,
  next: { readonly id: SecretOrConfigId; readonly data: Uint8Array },
): Rotation {
  refuseDuringDeployment(view, kind, object);
  const isReplaced = (reference: SecretOrConfigReference): boolean => refersTo(view, kind, reference, object);
  const services = [...view.services.all()].filter(
    (service) => !service.pendingDelete && uses(service.spec, isReplaced) && !wouldRunAgain(view, service),
  );
  const isTaken = (name: string): boolean => view[`${kind}s`].byName(name) !== undefined;
  // If this rotation fails, one that it has interrupted is undone with it.
  const interrupted = object.spec.labels?.[REPLACES];
  const isObserved = services.some(({ spec, stopped }) => !isJob(spec.mode) && !stopped);
  const previousId = isObserved ? (interrupted ?? object.id) : undefined;
  const spec = withoutLabel(object.spec, REPLACES);
  const trial = previousId && { labels: { ...spec.labels, [REPLACES]: previousId } };
  return {
    services,
    expects: [
      { table: kind, id: object.id, version: object.version },
      ...services.map(({ id, version }): Expectation => ({ table: 'service', id, version })),
    ],
    changes: [
      ...retiredVersions(view, kind, object, previousId),
      putSecretOrConfig(
        kind,
        object.id,
        asRevoked(asOtherVersion(spec, isTaken), interrupted ? undefined : previousId),
      ),
      putSecretOrConfig(kind, next.id, { ...spec, ...trial, data: next.data }),
      ...services.map(
        ({ id, spec: own }): Change => ({
          kind: 'putService',
          service: { id, spec: withReferences(own, (each) => (isReplaced(each) ? next.id : each.id)) },
        }),
      ),
    ],
  };
}

function wouldRunAgain({ tasks }: StoreView, service: Service): boolean {
  if (isJob(service.spec.mode)) return !isScheduled(service.spec);
  return isStep(service) && !service.asleep && !tasks.byService(service.id).some(isActive);
}

function refuseDuringDeployment(view: StoreView, kind: SecretOrConfigKind, object: SecretOrConfig): void {
  const stack = stackOf(object);
  const deployment = stack === undefined ? undefined : view.deployments.unfinishedOf(stack)[0];
  if (deployment === undefined) return;
  throw new ShoalError(
    'CONFLICT',
    `${kind} ${object.spec.name} cannot be rotated before deployment ${deployment.number} of its stack has ended, which would undo that: run "shoal stack wait ${stack}" or "shoal stack abort ${stack}" first`,
  );
}

/**
 * Whether a reference means this secret or config. After a partial deployment or a service's rollback, it has the id of another
 * version. A reference that names a version, such as `NAME.1`, means only that version.
 */
export function refersTo(
  view: StoreView,
  kind: SecretOrConfigKind,
  { id, name }: SecretOrConfigReference,
  object: SecretOrConfig,
): boolean {
  if (id === object.id) return true;
  const version = view[`${kind}s`].get(id);
  return (
    version !== undefined &&
    name === object.spec.name &&
    answersToName(version, name) &&
    stackOf(version) === stackOf(object)
  );
}

type ReferenceTest = (reference: SecretOrConfigReference) => boolean;

function uses({ task }: ServiceSpec, isReplaced: ReferenceTest): boolean {
  return secretsAndConfigsOf(task.container).some(isReplaced);
}

/** Revokes the earlier versions, and deletes those that no service, task or kept deployment needs. */
function retiredVersions(
  view: StoreView,
  kind: SecretOrConfigKind,
  { spec: { name } }: SecretOrConfig,
  previousId: string | undefined,
): Change[] {
  const versions = [...view[`${kind}s`].all()].filter(({ spec }) => versionOf(spec) === name);
  if (versions.length === 0) return [];
  const stacks = new Set([...view.deployments.all()].map(({ stack }) => stack));
  const kept = [...stacks].flatMap((stack) => keptDeployments(view, stack));
  const needed = idsInUse(view, kept).union(idsForRollbacks(view));
  return versions.flatMap(({ id, spec }): Change[] => {
    if (!needed.has(id) && id !== previousId) return [{ kind: 'delete', table: kind, id }];
    return isRevoked(spec) ? [] : [putSecretOrConfig(kind, id, asRevoked(spec, previousId))];
  });
}
