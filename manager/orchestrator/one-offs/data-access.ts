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
}

/** `container` is that of the one-off task. */
export function dataAccessOf(view: StoreView, service: Service, container: ContainerSpec): DataAccess {
  const { spec } = service;
  const mounts = (container.mounts ?? []).filter(({ readOnly }) => !readOnly);
  const volumes = mounts.flatMap((mount) => busyVolumeOf(view, service, mount));
  const isOfCompose = hasComposeLifecycle(view, service);
  if (isOfCompose && (isStep(service) || runsOtherCommand(container, spec.task.container)))
    return { readOnly: new Map(), overlaps: volumes.length > 0 };
  const stop = `stop that task first, as with "shoal service scale ${spec.name}=0"`;
  const remedy = isOfCompose
    ? `give another command than the service's own, or ${stop}`
    : `${stop}; or, if both may write, give the volume the label shoal.volume.overlap=true`;
  const busy = [...volumes, ...(isOfCompose ? busyBindsOf(view, service, mounts) : [])];
  const warningOf = (what: string): string =>
    `${what} is read-only for this command, because a task writes to it. To write, ${remedy}`;
  return { readOnly: new Map(busy.map(({ mount, what }) => [mount, warningOf(what)])), overlaps: false };
}

/** The entrypoints of official images pass options without a command to their server. */
function runsOtherCommand({ command = [], args = [] }: ContainerSpec, own: ContainerSpec): boolean {
  if (!sameValue(command, own.command ?? [])) return true;
  return args[0]?.startsWith('-') === false && !sameValue(args, own.args);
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
