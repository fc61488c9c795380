import type { Deployment } from '#proto/types/deployment.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import type { SecretOrConfig } from '#proto/types/objects.ts';
import {
  type SecretOrConfigReference,
  type SecretOrConfigSpec,
  type ServiceSpec,
  secretsAndConfigsOf,
  type TaskSpec,
} from '#proto/types/specs.ts';
import { isAskedToStop, isTerminal } from '#proto/types/states.ts';
import type { Change } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';
import { stackOf } from './stacks.ts';

/*
 * Versions of a secret or config. The current version has the name. The others are called `NAME.1`, `NAME.2`, …, and
 * references to NAME accept them, too.
 */

export type SecretOrConfigKind = 'secret' | 'config';

/** The label of a version that is not the current one; its value is the name of the secret or config. */
export const VERSION_OF = 'shoal.version-of';
/**
 * The label of the versions from before a rotation. No rollback of a stack restores them. While the rotation may be undone, the
 * value is that of its `REPLACES`; afterwards `true`.
 */
export const REVOKED = 'shoal.revoked';
/** The label of a rotated version while its services are observed; its value is the id of the previous version. */
export const REPLACES = 'shoal.replaces';
const NAME_CHARS_MAX = 64;

/** Returns the name of which this is a version; undefined for a current version. */
export function versionOf({ labels }: SecretOrConfigSpec): string | undefined {
  return labels?.[VERSION_OF];
}

export function isRevoked({ labels }: SecretOrConfigSpec): boolean {
  return labels?.[REVOKED] !== undefined;
}

export function asRevoked(spec: SecretOrConfigSpec, value = 'true'): SecretOrConfigSpec {
  return { ...spec, labels: { ...spec.labels, [REVOKED]: value } };
}

export function withoutLabel(spec: SecretOrConfigSpec, label: string): SecretOrConfigSpec {
  if (spec.labels?.[label] === undefined) return spec;
  const { [label]: _, ...labels } = spec.labels;
  return { ...spec, labels };
}

/** Whether a reference to `name` means this secret or config, also if it is not the current version. */
export function answersToName(object: SecretOrConfig | undefined, name: string): boolean {
  return object !== undefined && (object.spec.name === name || versionOf(object.spec) === name);
}

/** Returns the spec renamed to the first free `NAME.N`. A long name is shortened, because the label has all of it. */
export function asOtherVersion(
  spec: SecretOrConfigSpec,
  isTaken: (name: string) => boolean,
): SecretOrConfigSpec {
  for (let number = 1; ; number++) {
    const suffix = `.${number}`;
    const name = spec.name.slice(0, NAME_CHARS_MAX - suffix.length) + suffix;
    if (!isTaken(name)) return { ...spec, name, labels: { ...spec.labels, [VERSION_OF]: spec.name } };
  }
}

/** Returns the spec with the name of which it is a version. */
export function asCurrentVersion(spec: SecretOrConfigSpec): SecretOrConfigSpec {
  const { [VERSION_OF]: name = spec.name, ...labels } = spec.labels ?? {};
  return { ...spec, name, labels };
}

export function putSecretOrConfig(
  kind: SecretOrConfigKind,
  id: SecretOrConfigId,
  spec: SecretOrConfigSpec,
): Change {
  return kind === 'secret'
    ? { kind: 'putSecret', secret: { id, spec } }
    : { kind: 'putConfig', config: { id, spec } };
}

export function secretAndConfigIdsOf({ container }: TaskSpec): SecretOrConfigId[] {
  return secretsAndConfigsOf(container).map(({ id }) => id);
}

/** Returns the secrets and configs that the deployments, the services or their active tasks use. */
export function idsInUse(view: StoreView, deployments: Iterable<Deployment>): Set<SecretOrConfigId> {
  const ids = new Set<SecretOrConfigId>();
  const add = (task: TaskSpec): void => {
    for (const id of secretAndConfigIdsOf(task)) ids.add(id);
  };
  for (const { spec, status } of deployments) {
    for (const id of [...spec.secrets, ...spec.configs]) ids.add(id);
    for (const { task } of [...spec.services, ...status.changed.flatMap(({ before }) => before ?? [])])
      add(task);
  }
  for (const { spec, pendingDelete } of view.services.all()) if (!pendingDelete) add(spec.task);
  for (const { serviceId, specVersion } of view.tasks.revisions()) {
    const task = view.revision(serviceId, specVersion)?.task;
    if (task === undefined || secretAndConfigIdsOf(task).every((id) => ids.has(id))) continue;
    // A task that is asked to stop has its files already, or never starts.
    const isActive = view.tasks
      .lazyByService(serviceId)
      .some((each) => each.specVersion === specVersion && !isAskedToStop(each) && !isTerminal(each.state));
    if (isActive) add(task);
  }
  return ids;
}

/** Returns the secrets and configs that a rollback of a service needs: those of its previous and its last stable spec. */
export function idsForRollbacks(view: StoreView): Set<SecretOrConfigId> {
  const tasks = [...view.services.all()]
    .filter(({ pendingDelete }) => !pendingDelete)
    .flatMap(({ id, previousSpec, update }) => [
      previousSpec?.task,
      view.revision(id, update?.stableVersion ?? 0)?.task,
    ]);
  return new Set(tasks.flatMap((task) => (task === undefined ? [] : secretAndConfigIdsOf(task))));
}

/** Returns one version for each name. A rollback can restore several, because a rotation leaves jobs with the old one. */
export function newestVersions(objects: readonly SecretOrConfig[]): SecretOrConfig[] {
  const oldestFirst = objects.toSorted((a, b) => a.createdAtMs - b.createdAtMs);
  return [...new Map(oldestFirst.map((each) => [versionOf(each.spec) ?? each.spec.name, each])).values()];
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

/** Returns the version that the last rotation has put in the place of this one; the same id if none has, or that version is gone. */
export function rotatedVersionOf(view: StoreView, id: SecretOrConfigId): SecretOrConfigId {
  const table = view.secrets.get(id) ? view.secrets : view.configs;
  const version = table.get(id);
  if (version === undefined || !isRevoked(version.spec)) return id;
  const name = versionOf(version.spec) ?? version.spec.name;
  const [oldest] = [...table.all()]
    .filter(
      (each) => answersToName(each, name) && stackOf(each) === stackOf(version) && !isRevoked(each.spec),
    )
    .sort((a, b) => a.createdAtMs - b.createdAtMs);
  return oldest?.id ?? id;
}
