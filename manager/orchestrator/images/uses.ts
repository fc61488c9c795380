import type { Deployment } from '#proto/types/deployment.ts';
import type { Service } from '#proto/types/objects.ts';
import type { ServiceSpec, TaskSpec } from '#proto/types/specs.ts';
import { isAskedToStop } from '#proto/types/states.ts';
import type { StoreView } from '../../store/view.ts';
import { keptDeployments } from '../deployments/stack.ts';
import { ServiceState } from '../service-state.ts';
import { stableVersionOf } from '../updates/stable-revision.ts';

/** An image that tasks run, or may run after a rollback. */
export interface UsedImage {
  /** The names under which specs use the image, each with its digest. */
  readonly references: ReadonlySet<string>;
  /** Text for users, such as `service web`. */
  readonly users: ReadonlySet<string>;
}

type Use = readonly [task: TaskSpec | undefined, user: string];

/** Returns the image that the tasks of a spec run. */
export function imageOf({ pinned, container }: TaskSpec): string {
  return pinned?.image ?? container.image;
}

/** Returns the images in use by their digests. An image whose tag could not be resolved has no digest, and is left out. */
export function usedImages(view: StoreView): Map<string, UsedImage> {
  const stacks = new Set([...view.deployments.all()].map(({ stack }) => stack));
  const uses = [
    ...[...view.services.all()].flatMap((service) => usesOfService(view, service)),
    ...[...stacks].flatMap((stack) => keptDeployments(view, stack)).flatMap(usesOfDeployment),
  ];
  const images = new Map<string, { references: Set<string>; users: Set<string> }>();
  for (const [task, user] of uses) {
    const reference = task === undefined ? '' : imageOf(task);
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
  const others = earlier.filter((task) => task !== undefined && imageOf(task) !== imageOf(spec.task));
  return [
    [spec.task, `service ${spec.name}`],
    ...others.map((task): Use => [task, `a rollback of service ${spec.name}`]),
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
  return specs.map((each) => [each?.task, `deployment ${number} of stack ${stack}`]);
}
