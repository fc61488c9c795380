import { posix } from 'node:path';
import { messageOf } from '#proto/base/errors.ts';
import { parseImageName } from '#proto/types/image-name.ts';
import { type ServiceSpec, withPinnedImage } from '#proto/types/specs.ts';
import { shortName } from '#proto/types/stacks.ts';
import { stackOf } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import { inTime, type PinModules, RESOLVE_MS_MAX } from '../image-pin.ts';
import type { ImageVolumes, SpecsRequest } from './request.ts';

/** Each path becomes a volume for each replica. */
const PATHS_MAX = 32;

/** Returns the request with the volumes that its pinned images declare, and the images that its services run now. */
export async function withImageVolumes<Request extends SpecsRequest>(
  view: StoreView,
  request: Request,
  modules: PinModules,
  signal: AbortSignal,
): Promise<Request> {
  const { stack, services, problems } = request;
  // The caller may not learn anything about an image that was refused.
  const accepted = services.filter(
    ({ name }) => !problems.some(({ Service, Key }) => Key === 'image' && Service === shortName(stack, name)),
  );
  const running = accepted
    .flatMap(({ name }) => view.services.byName(name)?.spec ?? [])
    .filter((spec) => (stackOf({ spec }) ?? '') === stack);
  // If two specs have one image, the requested one has the newer login.
  const byImage = new Map([...running, ...accepted].map((spec) => [imageOf(spec), spec]));
  const entries = [...byImage].map(
    async ([image, spec]) => [image, await imageVolumesOf(spec, request, modules, signal)] as const,
  );
  return { ...request, imageVolumes: new Map(await Promise.all(entries)) };
}

/** Returns the key of a service in `SpecsRequest.imageVolumes`. */
export function imageOf({ task }: ServiceSpec): string {
  return withPinnedImage(task).container.image;
}

export async function imageVolumesOf(
  spec: ServiceSpec,
  { unbuilt }: Pick<SpecsRequest, 'unbuilt'>,
  { images, clock }: PinModules,
  signal: AbortSignal,
): Promise<ImageVolumes> {
  const image = imageOf(spec);
  if (images.volumesOf === undefined) return { paths: [] };
  if (parseImageName(image)?.digest === undefined)
    return { unknown: unbuilt.includes(spec.name) ? 'unbuilt' : { reason: 'its digest is unknown' } };
  const read = async (stop: AbortSignal): Promise<readonly string[]> =>
    (await images.volumesOf?.(image, spec.task.container.registryAuth, stop)) ?? [];
  try {
    return checked(await inTime(read, RESOLVE_MS_MAX, { clock, signal }));
  } catch (error) {
    signal.throwIfAborted();
    return { unknown: { reason: messageOf(error) } };
  }
}

/** Nodes would expand a path that looks like a template. */
function checked(declared: readonly string[]): ImageVolumes {
  const paths = [...new Set(declared.map((path) => posix.resolve('/', path)))].filter((path) => path !== '/');
  if (paths.length <= PATHS_MAX && !paths.some((path) => path.includes('{{'))) return { paths: paths.sort() };
  return { unknown: { reason: `expected at most ${PATHS_MAX} paths, and none with "{{"` } };
}
