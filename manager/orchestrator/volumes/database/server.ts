import type { Task } from '#proto/types/objects.ts';
import { withPinnedImage } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import type { DatabaseLog, LogServer } from '#proto/types/volumes/database-log.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { boundTasksOf, isOnNode, mountsOf } from '../bindings.ts';

export interface DescribedServer extends Pick<LogServer, 'image' | 'mounts'> {
  /** The task that is described. */
  readonly started?: Task;
}

/** Describes a database's server as its task runs it, or else as its service would, or else as it last ran. */
export function describeServer(
  view: StoreView,
  volume: Volume,
  { serviceId, lastServer }: DatabaseLog,
): DescribedServer | undefined {
  const [started] = boundTasksOf(view, volume)
    .filter((each) => each.serviceId === serviceId && each.nodeId === volume.data?.nodeId)
    .filter((each) => isOnNode(each) && each.state >= TaskState.Starting)
    .sort((a, b) => b.state - a.state);
  const slot = started?.slot ?? volume.users.find((user) => user.serviceId === serviceId)?.slot ?? 1;
  const specVersion = started?.specVersion ?? view.services.get(serviceId)?.specVersion ?? 0;
  const revision = view.revision(serviceId, specVersion);
  if (revision === undefined) return lastServer && { ...lastServer, image: { image: lastServer.image } };
  const { image, registryAuth } = withPinnedImage(revision.task).container;
  return {
    image: { image, ...(registryAuth && { registryAuth }) },
    mounts: mountsOf(view, { serviceId, specVersion, slot }).map(({ source, target, volume: options }) => ({
      ...{ volume: source, target },
      ...(options?.subpath && { subpath: options.subpath }),
    })),
    ...(started && { started: started.task }),
  };
}

/** Returns the field `lastServer` from now on. */
export function lastServerOf(view: StoreView, volume: Volume, log: DatabaseLog): DatabaseLog['lastServer'] {
  const server = describeServer(view, volume, log);
  return server?.started ? { image: server.image.image, mounts: server.mounts } : log.lastServer;
}
