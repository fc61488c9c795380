import { invalid } from '#proto/base/errors.ts';
import type { FileId } from '#proto/types/ids.ts';
import type { Service, StoredFile } from '#proto/types/objects.ts';
import { type ContainerSpec, type FileSpec, filesOf, isJob, type ServiceSpec } from '#proto/types/specs.ts';
import type { Change, Expectation } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';

/*
 * Replaces the data of a secret or config: the new version takes over the name, the previous one is kept as `NAME.1`,
 * `NAME.2`, … while specs or tasks use it, so that services can go back to it. Pure.
 */

export type FileKind = 'secret' | 'config';

/** The label of an earlier version; its value is the name that the version had. */
const VERSION_OF = 'shoal.version-of';

export interface Rotation {
  readonly changes: readonly Change[];
  readonly expects: readonly Expectation[];
  /** The services that are updated to the new version. */
  readonly services: readonly Service[];
}

/** Whether a reference to `name` means this file, also after a rotation has renamed it. */
export function isFileNamed(file: StoredFile | undefined, name: string): boolean {
  return file?.spec.name === name || file?.spec.labels?.[VERSION_OF] === name;
}

/** Plans a new version of `file`. Jobs keep the old version, because an update would run them again. */
export function planRotation(
  view: StoreView,
  kind: FileKind,
  file: StoredFile,
  next: { readonly id: FileId; readonly data: Uint8Array },
): Rotation {
  const services = [...view.services.all()].filter(
    ({ spec, pendingDelete }) => !pendingDelete && !isJob(spec.mode) && uses(spec, file.id),
  );
  return {
    services,
    expects: [
      { table: kind, id: file.id, version: file.version },
      ...services.map(({ id, version }): Expectation => ({ table: 'service', id, version })),
    ],
    changes: [
      ...unusedVersions(view, kind, file).map(({ id }): Change => ({ kind: 'delete', table: kind, id })),
      putFile(kind, file.id, archived(view, kind, file)),
      putFile(kind, next.id, { ...file.spec, data: next.data }),
      ...services.map(({ id, spec }): Change => {
        return { kind: 'putService', service: { id, spec: withFile(spec, file.id, next.id) } };
      }),
    ],
  };
}

export function putFile(kind: FileKind, id: FileId, spec: FileSpec): Change {
  return kind === 'secret'
    ? { kind: 'putSecret', secret: { id, spec } }
    : { kind: 'putConfig', config: { id, spec } };
}

function uses({ task }: ServiceSpec, id: FileId): boolean {
  return filesOf(task.container).some((file) => file.id === id);
}

/** Returns the spec under which the version is kept. Throws if the name has no room for a number. */
function archived(view: StoreView, kind: FileKind, { spec }: StoredFile): FileSpec {
  let number = 1;
  while (view[`${kind}s`].byName(`${spec.name}.${number}`) !== undefined) number++;
  const name = `${spec.name}.${number}`;
  if (name.length > NAME_CHARS_MAX)
    throw invalid(
      `${kind} ${spec.name}: the previous version would be kept as ${name}, which is longer than ${NAME_CHARS_MAX} characters: create a ${kind} with a shorter name`,
    );
  return { ...spec, name, labels: { ...spec.labels, [VERSION_OF]: spec.name } };
}

export const NAME_CHARS_MAX = 64;

/** Earlier versions that neither a service's current, previous or stable spec nor a stored task uses. */
function unusedVersions(view: StoreView, kind: FileKind, { spec: { name } }: StoredFile): StoredFile[] {
  const versions = [...view[`${kind}s`].all()].filter(({ spec }) => spec.labels?.[VERSION_OF] === name);
  if (versions.length === 0) return [];
  const used = usedFiles(view);
  return versions.filter(({ id }) => !used.has(id));
}

function usedFiles(view: StoreView): ReadonlySet<FileId> {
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
  return new Set(containers.flatMap(filesOf).map(({ id }) => id));
}

function withFile(spec: ServiceSpec, before: FileId, after: FileId): ServiceSpec {
  const { container } = spec.task;
  const replaced = Object.fromEntries(
    (['secrets', 'configs'] as const)
      .filter((key) => container[key] !== undefined)
      .map((key) => [
        key,
        container[key]?.map((file) => (file.id === before ? { ...file, id: after } : file)),
      ]),
  );
  return { ...spec, task: { ...spec.task, container: { ...container, ...replaced } } };
}
