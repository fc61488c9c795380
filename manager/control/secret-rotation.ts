import { invalid } from '#proto/base/errors.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import type { SecretOrConfig, Service } from '#proto/types/objects.ts';
import {
  type ContainerSpec,
  isJob,
  type SecretOrConfigSpec,
  type ServiceSpec,
  secretsAndConfigsOf,
} from '#proto/types/specs.ts';
import type { Change, Expectation } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';

/*
 * Replaces the data of a secret or config: the new version takes over the name, the previous one is kept as `NAME.1`,
 * `NAME.2`, … while specs or tasks use it, so that services can go back to it. Pure.
 */

export type SecretOrConfigKind = 'secret' | 'config';

/** The label of an earlier version; its value is the name that the version had. */
const VERSION_OF = 'shoal.version-of';

export interface Rotation {
  readonly changes: readonly Change[];
  readonly expects: readonly Expectation[];
  /** The services that are updated to the new version. */
  readonly services: readonly Service[];
}

/** Whether a reference to `name` means this secret or config, also after a rotation has renamed it. */
export function answersToName(object: SecretOrConfig | undefined, name: string): boolean {
  return object?.spec.name === name || object?.spec.labels?.[VERSION_OF] === name;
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
  return {
    services,
    expects: [
      { table: kind, id: object.id, version: object.version },
      ...services.map(({ id, version }): Expectation => ({ table: 'service', id, version })),
    ],
    changes: [
      ...unusedVersions(view, kind, object).map(({ id }): Change => ({ kind: 'delete', table: kind, id })),
      putSecretOrConfig(kind, object.id, archived(view, kind, object)),
      putSecretOrConfig(kind, next.id, { ...object.spec, data: next.data }),
      ...services.map(({ id, spec }): Change => {
        return { kind: 'putService', service: { id, spec: withReferenceReplaced(spec, object.id, next.id) } };
      }),
    ],
  };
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

function uses({ task }: ServiceSpec, id: SecretOrConfigId): boolean {
  return secretsAndConfigsOf(task.container).some((reference) => reference.id === id);
}

/** Returns the spec of a replaced version, renamed to `NAME.N`. Throws if that name would be too long. */
function archived(view: StoreView, kind: SecretOrConfigKind, { spec }: SecretOrConfig): SecretOrConfigSpec {
  let number = 1;
  while (view[`${kind}s`].byName(`${spec.name}.${number}`) !== undefined) number++;
  const name = `${spec.name}.${number}`;
  if (name.length > NAME_CHARS_MAX)
    throw invalid(
      `${kind} ${spec.name}: the previous version would be kept as ${name}, which is longer than ${NAME_CHARS_MAX} characters: create a ${kind} with a shorter name`,
    );
  return { ...spec, name, labels: { ...spec.labels, [VERSION_OF]: spec.name } };
}

const NAME_CHARS_MAX = 64;

/** Earlier versions that neither a service's current, previous or stable spec nor a stored task uses. */
function unusedVersions(
  view: StoreView,
  kind: SecretOrConfigKind,
  { spec: { name } }: SecretOrConfig,
): SecretOrConfig[] {
  const versions = [...view[`${kind}s`].all()].filter(({ spec }) => spec.labels?.[VERSION_OF] === name);
  if (versions.length === 0) return [];
  const used = usedIds(view);
  return versions.filter(({ id }) => !used.has(id));
}

function usedIds(view: StoreView): ReadonlySet<SecretOrConfigId> {
  const containers: ContainerSpec[] = [];
  for (const { spec, previousSpec } of view.services.all())
    containers.push(
      spec.task.container,
      ...(previousSpec === undefined ? [] : [previousSpec.task.container]),
    );
  const stable = [...view.services.all()].map(({ id, update }) => ({
    serviceId: id,
    specVersion: update?.stableVersion ?? 0,
  }));
  for (const { serviceId, specVersion } of [...view.tasks.revisions(), ...stable]) {
    const revision = view.revision(serviceId, specVersion);
    if (revision !== undefined) containers.push(revision.task.container);
  }
  return new Set(containers.flatMap(secretsAndConfigsOf).map(({ id }) => id));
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
