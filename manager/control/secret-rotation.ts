import type { SecretOrConfigId } from '#proto/types/ids.ts';
import type { SecretOrConfig, Service } from '#proto/types/objects.ts';
import { isJob, type ServiceSpec, secretsAndConfigsOf } from '#proto/types/specs.ts';
import { keptDeployments } from '../orchestrator/deployments/stack.ts';
import {
  asOtherVersion,
  idsForRollbacks,
  idsInUse,
  putSecretOrConfig,
  type SecretOrConfigKind,
  versionOf,
} from '../orchestrator/deployments/versions.ts';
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

/** Plans a new version of a secret or config. Jobs keep the old version, because an update would run them again. */
export function planRotation(
  view: StoreView,
  kind: SecretOrConfigKind,
  object: SecretOrConfig,
  next: { readonly id: SecretOrConfigId; readonly data: Uint8Array },
): Rotation {
  const services = [...view.services.all()].filter(
    ({ spec, pendingDelete }) => !pendingDelete && !isJob(spec.mode) && uses(spec, object.id),
  );
  const isTaken = (name: string): boolean => view[`${kind}s`].byName(name) !== undefined;
  return {
    services,
    expects: [
      { table: kind, id: object.id, version: object.version },
      ...services.map(({ id, version }): Expectation => ({ table: 'service', id, version })),
    ],
    changes: [
      ...unusedVersions(view, kind, object).map(({ id }): Change => ({ kind: 'delete', table: kind, id })),
      putSecretOrConfig(kind, object.id, asOtherVersion(object.spec, isTaken)),
      putSecretOrConfig(kind, next.id, { ...object.spec, data: next.data }),
      ...services.map(({ id, spec }): Change => {
        return { kind: 'putService', service: { id, spec: withReferenceReplaced(spec, object.id, next.id) } };
      }),
    ],
  };
}

function uses({ task }: ServiceSpec, id: SecretOrConfigId): boolean {
  return secretsAndConfigsOf(task.container).some((reference) => reference.id === id);
}

/** Returns the earlier versions that no service, task or kept deployment needs. */
function unusedVersions(
  view: StoreView,
  kind: SecretOrConfigKind,
  { spec: { name } }: SecretOrConfig,
): SecretOrConfig[] {
  const versions = [...view[`${kind}s`].all()].filter(({ spec }) => versionOf(spec) === name);
  if (versions.length === 0) return [];
  const stacks = new Set([...view.deployments.all()].map(({ stack }) => stack));
  const kept = [...stacks].flatMap((stack) => keptDeployments(view, stack));
  const needed = idsInUse(view, kept).union(idsForRollbacks(view));
  return versions.filter(({ id }) => !needed.has(id));
}

function withReferenceReplaced(
  spec: ServiceSpec,
  before: SecretOrConfigId,
  after: SecretOrConfigId,
): ServiceSpec {
  const { container } = spec.task;
  const replaced = Object.fromEntries(
    (['secrets', 'configs'] as const)
      .filter((key) => container[key] !== undefined)
      .map((key) => [
        key,
        container[key]?.map((reference) =>
          reference.id === before ? { ...reference, id: after } : reference,
        ),
      ]),
  );
  return { ...spec, task: { ...spec.task, container: { ...container, ...replaced } } };
}
