import type { Service } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { ContainerSpec, Mount, TaskSpec } from '#proto/types/specs.ts';
import { hostFoldersOf } from '#proto/types/volumes/host-folders.ts';
import { namedMountsOf } from '#proto/types/volumes/rules.ts';
import { isActive } from '#scheduler/slots.ts';
import type { StoreView } from '../../store/view.ts';
import { hasComposeLifecycle } from '../lifecycle.ts';
import { isStep } from '../roles.ts';
import { hasWriter } from '../volumes/writers.ts';

/* Decides whether a one-off task may write to data that is in use. A database's lock file does not stop a second server in another container. */

interface DataAccess {
  /** The mounts that become read-only, each with its warning. */
  readonly readOnly: ReadonlyMap<Mount, string>;
  /** The task writes beside other tasks, and none waits for another. */
  readonly overlaps: boolean;
  /** The data in use on which the command would start a second server, such as `volume db`. */
  readonly secondWriterOf: readonly string[];
}

/** The paths of `VOLUME`, and the words of `CMD`. */
export interface DeclaredImage {
  readonly paths: readonly string[];
  readonly command: readonly string[];
}

export interface AccessFacts {
  readonly image?: DeclaredImage | undefined;
  /** The user has accepted a second writer. */
  readonly isAccepted?: boolean;
}

/** `container` is that of the one-off task. */
export function dataAccessOf(
  view: StoreView,
  service: Service,
  container: ContainerSpec,
  { image, isAccepted }: AccessFacts,
): DataAccess {
  const { spec } = service;
  const mounts = (container.mounts ?? []).filter(({ readOnly }) => !readOnly);
  const volumes = mounts.flatMap((mount) => busyVolumeOf(view, service, mount));
  const isOfCompose = hasComposeLifecycle(view, service);
  if (
    isOfCompose &&
    (isAccepted || isStep(service) || !runsOwnCommand(container, spec.task.container, image))
  )
    return { readOnly: new Map(), overlaps: volumes.length > 0, secondWriterOf: [] };
  const busy = [...volumes, ...(isOfCompose ? busyBindsOf(view, service, mounts) : [])];
  const warningOf = (what: string): string =>
    `${what} is read-only for this command, because a task writes to it. To write, stop that task first, as with "shoal service scale ${spec.name}=0"; or, if both may write, give the volume the label shoal.volume.overlap=true`;
  return {
    readOnly: new Map(busy.map(({ mount, what }) => [mount, warningOf(what)])),
    overlaps: false,
    secondWriterOf: isOfCompose ? busy.map(({ what }) => what) : [],
  };
}

/**
 * Whether a command is that of the service, with any further options. The entrypoints of official images pass options without a
 * command to their `CMD`. Only an image with a `VOLUME` tells that its `CMD` is a server, and not an interpreter such as `sh`.
 */
function runsOwnCommand(
  { command = [], args = [] }: ContainerSpec,
  own: ContainerSpec,
  image?: DeclaredImage,
): boolean {
  const endsAt = (words: readonly string[], at: number): boolean => words[at]?.startsWith('-') ?? true;
  const [ownCommand, ownArgs] = [own.command ?? [], own.args ?? []];
  const hasEntrypoint = sameValue(command, ownCommand);
  if (hasEntrypoint && endsAt(args, 0)) return true;
  const words = hasEntrypoint ? args : [...command, ...args];
  const runsCmd = endsAt(ownArgs, 0) || (image?.paths.length && ownArgs[0] === image.command[0]);
  return [
    ownArgs,
    [...ownCommand, ...ownArgs],
    runsCmd && ownCommand.length === 0 ? (image?.command ?? []) : [],
  ].some(
    (each) => each.length > 0 && sameValue(words.slice(0, each.length), each) && endsAt(words, each.length),
  );
}

interface BusyMount {
  readonly mount: Mount;
  readonly what: string;
}

/** Returns the mount if its volume has a writer and allows no second one. */
function busyVolumeOf(view: StoreView, { id, spec }: Service, mount: Mount): BusyMount[] {
  const [named] = namedMountsOf({ serviceId: id, serviceName: spec.name, task: taskWith(mount) }, 1);
  return named && hasWriter(view, named.source) ? [{ mount, what: `volume ${named.source}` }] : [];
}

function busyBindsOf({ tasks }: StoreView, { id }: Service, mounts: readonly Mount[]): BusyMount[] {
  if (!tasks.byService(id).some(isActive)) return [];
  return mounts.flatMap((mount) =>
    hostFoldersOf({ task: taskWith(mount) }).map(({ path }) => ({ mount, what: `bind mount ${path}` })),
  );
}

function taskWith(mount: Mount): TaskSpec {
  return { container: { image: '', mounts: [mount] } };
}
