import type { Deployment } from '#proto/types/deployment.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { type ContainerSpec, type Mount, withPinnedImage } from '#proto/types/specs.ts';
import { filesMountsOf, isSamePath } from '#proto/types/volumes/mounted-images.ts';
import { isLost } from '../../orchestrator/slots.ts';
import { leavingServices, servicesOfStack } from '../../orchestrator/stacks.ts';
import { isOnNode } from '../../orchestrator/volumes/bindings.ts';
import { lastFilesOf, type ProjectFiles } from '../../orchestrator/volumes/project-files.ts';
import type { StoreView } from '../../store/view.ts';
import { jobStopsAtMs } from './held-files.ts';
import { staleMountsOf } from './stale-files.ts';
import type { Step, StepInput } from './step.ts';

/*
 * A directory of the project gets its files when a task starts. A deployment can change which files are the last and start no
 * task, such as the rollback of a failed migration. It then has the nodes write them, and restarts nothing.
 */

export interface FileWrite {
  readonly volume: string;
  readonly nodeId: NodeId;
  /** Each mounts one path of the volume. The order matters if one path lies below another. */
  readonly containers: readonly ContainerSpec[];
}

/** Returns the step that waits for the nodes, or how their writes have ended. */
export function awaitFileWrites(input: StepInput): Step | { readonly error?: string } {
  const { view, deployment, fileWrites, nowMs } = input;
  const { id, status } = deployment;
  if (status.writesFiles) return fileWrites?.get(id) ?? { status };
  if (fileWrites === undefined || fileWritesOf(view, deployment).length === 0) return {};
  const untilMs = Math.max(...status.changed.map((entry) => jobStopsAtMs(input, entry)));
  return untilMs > nowMs ? { status, requeueAtMs: untilMs } : { status: { ...status, writesFiles: true } };
}

/** Returns what nodes must write before a deployment ends. */
export function fileWritesOf(view: StoreView, deployment: Deployment): FileWrite[] {
  const leaving = deployment.status.stage === 'going-back' ? [] : leavingServices(view, deployment);
  const services = servicesOfStack(view, deployment.stack).filter((each) => !leaving.includes(each));
  const stale = staleMountsOf(view, deployment, services);
  return [...Map.groupBy(stale, ({ source = '' }) => source)].flatMap(([volume, mounts]) => {
    const containers = containersFor(view, services, mounts);
    const nodeIds = containers.length === 0 ? [] : nodesWith(view, services, volume);
    return nodeIds.map((nodeId) => ({ volume, nodeId, containers }));
  });
}

/** Repeats the writes to one volume in their order, from the first that a stale path needs. A path that no service has needs all. */
function containersFor(
  view: StoreView,
  services: readonly Service[],
  stale: readonly Mount[],
): ContainerSpec[] {
  const mounts = services
    .flatMap(({ spec }) => filesMountsOf(spec.task))
    .filter(({ source }) => source === stale[0]?.source);
  const writes = mounts
    .filter((mount, at) => mounts.findIndex((other) => isSamePath(mount, other)) === at)
    .flatMap((mount) => {
      const files = lastFilesOf(view, services, mount);
      return files ? { mount, files } : [];
    })
    .sort((a, b) => a.files.version - b.files.version);
  const firsts = stale.map((each) => writes.findIndex(({ mount }) => isSamePath(mount, each)));
  return writes.slice(Math.max(0, Math.min(...firsts))).map(({ mount, files }) => containerOf(files, mount));
}

/** The image and the user decide who owns new files. */
function containerOf({ service }: ProjectFiles, mount: Mount): ContainerSpec {
  const { task } = service.spec;
  const { image, user, groups, registryAuth } = withPinnedImage(task).container;
  const mounts = filesMountsOf(task).filter((each) => isSamePath(each, mount));
  return {
    image,
    mounts,
    ...(user && { user }),
    ...(groups && { groups }),
    ...(registryAuth && { registryAuth }),
  };
}

/** Returns the node of a volume's data, and those on which tasks use a directory of their own. */
function nodesWith(view: StoreView, services: readonly Service[], volume: string): NodeId[] {
  const tasks = services
    .filter(({ spec }) => spec.task.container.mounts?.some(({ source }) => source === volume))
    .flatMap(({ id }) => view.tasks.lazyByService(id))
    .filter((task) => isOnNode(task) && !isLost(task, view.nodes));
  const ids = [view.volumes.get(volume)?.data?.nodeId, ...tasks.map(({ nodeId }) => nodeId)];
  return [...new Set(ids)].filter((id) => id !== undefined);
}
