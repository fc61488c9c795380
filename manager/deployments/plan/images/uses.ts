import type { Deployment } from '#proto/types/deployment.ts';
import type { Service } from '#proto/types/objects.ts';
import type { ServiceSpec, TaskSpec } from '#proto/types/specs.ts';
import { isAskedToStop } from '#proto/types/states.ts';
import { mountedImagesOf } from '#proto/types/volumes/mounted-images.ts';
import { ServiceState } from '../../../orchestrator/service-state.ts';
import { keptDeployments } from '../../../orchestrator/stacks.ts';
import { stableVersionOf } from '../../../orchestrator/updates/stable-revision.ts';
import { versionsOn } from '../../../orchestrator/volumes/directories.ts';
import type { StoreView } from '../../../store/view.ts';

/** An image that tasks run, or may run after a rollback. */
export interface UsedImage {
  /** The names under which specs use the image, each with its digest. */
  readonly references: ReadonlySet<string>;
  /** Text for users, such as `service web`. */
  readonly users: ReadonlySet<string>;
}

type Use = readonly [reference: string, user: string];

/** Returns the image that the tasks of a spec run, and those that they mount. A template differs for each task, and is left out. */
export function imagesOf({ pinned, container }: TaskSpec): string[] {
  const mounted = mountedImagesOf(container.mounts).filter((image) => image !== '' && !image.includes('{{'));
  return [pinned?.image ?? container.image, ...mounted];
}

/** Returns the images in use by their digests. An image whose tag could not be resolved has no digest, and is left out. */
export function usedImages(view: StoreView): Map<string, UsedImage> {
  const stacks = new Set([...view.deployments.all()].map(({ stack }) => stack));
  const uses = [
    ...[...view.services.all()].flatMap((service) => usesOfService(view, service)),
    ...[...stacks].flatMap((stack) => keptDeployments(view, stack)).flatMap(usesOfDeployment),
    ...versionsOn([...view.volumes.all()]).map(({ image, volume }): Use => [image, `volume ${volume}`]),
  ];
  const images = new Map<string, { references: Set<string>; users: Set<string> }>();
  for (const [reference, user] of uses) {
    const [, digest] = reference.split('@');
    if (digest === undefined) continue;
    const image = images.get(digest) ?? { references: new Set(), users: new Set() };
    image.references.add(reference);
    image.users.add(user);
    images.set(digest, image);
  }
  return images;
}

function usesOfService(view: StoreView, service: Service): Use[] {
  const { id, spec, previousSpec, pendingDelete } = service;
  if (pendingDelete) return [];
  const earlier = [
    previousSpec?.task,
    ...earlierVersionsOf(view, service).map((each) => view.revision(id, each)?.task),
  ];
  const current = imagesOf(spec.task);
  const others = earlier
    .flatMap((task) => (task ? imagesOf(task) : []))
    .filter((image) => !current.includes(image));
  return [
    ...current.map((image): Use => [image, `service ${spec.name}`]),
    ...others.map((image): Use => [image, `a rollback of service ${spec.name}`]),
  ];
}

/** Returns the stable spec version of a service, and during an update the versions that its slots still run. */
function earlierVersionsOf(view: StoreView, service: Service): number[] {
  const { update } = service;
  if (update === undefined) return [];
  if (update.state === 'completed' || update.state === 'rollback_completed')
    return [update.stableVersion ?? update.targetVersion];
  const running = view.tasks.lazyByService(service.id).filter((task) => !isAskedToStop(task));
  const stable = stableVersionOf(new ServiceState(view, service), update);
  return [...new Set([stable, ...running.map(({ specVersion }) => specVersion)])];
}

function usesOfDeployment({ stack, number, spec, status }: Deployment): Use[] {
  const specs: (ServiceSpec | undefined)[] = [
    ...spec.services,
    ...status.changed.map(({ before }) => before),
  ];
  return specs
    .flatMap((each) => (each ? imagesOf(each.task) : []))
    .concat(status.filesBefore?.map(({ image }) => image) ?? [])
    .map((image) => [image, `deployment ${number} of stack ${stack}`]);
}
