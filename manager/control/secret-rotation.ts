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
import {
  answersToName,
  asOtherVersion,
  asRevoked,
  idsForRollbacks,
  idsInUse,
  isRevoked,
  putSecretOrConfig,
  type SecretOrConfigKind,
  versionOf,
} from '../orchestrator/secret-versions.ts';
import { keptDeployments, stackOf } from '../orchestrator/stacks.ts';
import type { Change, Expectation } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';

/*
 * Replaces the data of a secret or config: the new version takes over the name, the previous one is kept as `NAME.1`,
 * `NAME.2`, … while specs, tasks or deployments use it, so that services can go back to it. Pure.
 */

export interface Rotation {
  readonly changes: readonly Change[];
  readonly expects: readonly Expectation[];
  /** The services that are updated to the new version. */
  readonly services: readonly Service[];
}

/**
 * Plans a new version of a secret or config. Jobs without a schedule keep the old version, because an update would run them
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
    ({ spec, pendingDelete }) =>
      !pendingDelete && (!isJob(spec.mode) || isScheduled(spec)) && uses(spec, isReplaced),
  );
  const isTaken = (name: string): boolean => view[`${kind}s`].byName(name) !== undefined;
  return {
    services,
    expects: [
      { table: kind, id: object.id, version: object.version },
      ...services.map(({ id, version }): Expectation => ({ table: 'service', id, version })),
    ],
    changes: [
      ...retiredVersions(view, kind, object),
      putSecretOrConfig(kind, object.id, asRevoked(asOtherVersion(object.spec, isTaken))),
      putSecretOrConfig(kind, next.id, { ...object.spec, data: next.data }),
      ...services.map(({ id, spec }): Change => {
        return {
          kind: 'putService',
          service: { id, spec: withReferences(spec, (each) => (isReplaced(each) ? next.id : each.id)) },
        };
      }),
    ],
  };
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
): Change[] {
  const versions = [...view[`${kind}s`].all()].filter(({ spec }) => versionOf(spec) === name);
  if (versions.length === 0) return [];
  const stacks = new Set([...view.deployments.all()].map(({ stack }) => stack));
  const kept = [...stacks].flatMap((stack) => keptDeployments(view, stack));
  const needed = idsInUse(view, kept).union(idsForRollbacks(view));
  return versions.flatMap(({ id, spec }): Change[] => {
    if (!needed.has(id)) return [{ kind: 'delete', table: kind, id }];
    return isRevoked(spec) ? [] : [putSecretOrConfig(kind, id, asRevoked(spec))];
  });
}

/** Returns the spec with the versions of its secrets and configs that `idOf` chooses. */
export function withReferences(
  spec: ServiceSpec,
  idOf: (reference: SecretOrConfigReference) => SecretOrConfigId,
): ServiceSpec {
  const { container } = spec.task;
  const replaced = Object.fromEntries(
    (['secrets', 'configs'] as const)
      .filter((key) => container[key] !== undefined)
      .map((key) => [key, container[key]?.map((reference) => ({ ...reference, id: idOf(reference) }))]),
  );
  return { ...spec, task: { ...spec.task, container: { ...container, ...replaced } } };
}
