import { codeOf, messageOf, ShoalError } from '#proto/base/errors.ts';
import { CLUSTER_DOMAIN } from '#proto/types/access/image-names.ts';
import { parseImageName, pinnedName, registryOf } from '#proto/types/image-name.ts';
import type { Node, Service } from '#proto/types/objects.ts';
import type { Mount, RegistryAuth, TaskSpec } from '#proto/types/specs.ts';
import { authForMounted, mountedImagesOf } from '#proto/types/volumes/mounted-images.ts';
import {
  inTime,
  type PinModules,
  type PinnedTask,
  type PinRequest,
  pinnedImage,
  RESOLVE_MS_MAX,
} from '../image-pin.ts';

/*
 * A member may run a registry, and so choose the digests in an image. Nodes would take such content from each other. So the
 * registry images of members get a digest, whose content is checked here, and no node resolves their tags.
 */

interface ContentChange extends PinnedTask {
  readonly before: Pick<Service, 'spec' | 'previousSpec' | 'isConfined'> | undefined;
  readonly nodes: Iterable<Pick<Node, 'description'>>;
}

interface Context extends Pick<PinModules, 'images' | 'clock'>, PinRequest {
  readonly signal: AbortSignal | undefined;
}

/** Returns a task, as pinning has left it, with digests for a member's new images. Throws FORBIDDEN if one may not be used. */
export async function withCheckedContent(
  { before, nodes, task, warnings }: ContentChange,
  context: Context,
): Promise<PinnedTask> {
  const isMember = context.caller?.rights.isAdministrator === false;
  // An administrator's update resolves the tag that a member has chosen.
  const isOfMember = before?.isConfined && before.spec.task.container.image === task.container.image;
  if (!isMember && !isOfMember) return { task, warnings };
  const known = [before?.spec, before?.previousSpec].flatMap((spec) => (spec ? imagesOf(spec.task) : []));
  const isNew = (image: string): boolean => registryOf(image) !== CLUSTER_DOMAIN && !known.includes(image);
  const pinned = isMember ? await withDigests(task, isNew, context) : task;
  const platforms = platformsOf(nodes);
  const images = isMember ? imagesOf(pinned) : [pinned.pinned?.image ?? []].flat();
  for (const image of new Set(images.filter(isNew))) {
    if (parseImageName(image)?.digest === undefined) throw refusal(image, 'expected NAME@DIGEST');
    const auth = authForMounted(image, task.container);
    const check = async (signal: AbortSignal): Promise<void> =>
      await context.images.checkContent?.(image, { auth, platforms, signal });
    await ofImage(image, check, context);
  }
  const note = `image ${task.container.image} is pinned to its digest: nodes resolve no tags for the members of projects`;
  return { task: pinned, warnings: pinned.pinned === task.pinned ? warnings : [...warnings, note] };
}

/** Returns the names by which nodes get the images of a task. */
function imagesOf({ container: { image, mounts }, pinned }: TaskSpec): string[] {
  return [pinned?.image ?? image, ...mountedImagesOf(mounts)];
}

function platformsOf(nodes: ContentChange['nodes']): { architecture: string; os: string }[] {
  const all = [...nodes].flatMap(({ description }) => description?.platform ?? []);
  const unique = new Map(
    all.map(({ architecture = '', os = '' }) => [`${os}/${architecture}`, { architecture, os }]),
  );
  return [...unique.values()];
}

async function withDigests(
  task: TaskSpec,
  isNew: (image: string) => boolean,
  context: Context,
): Promise<TaskSpec> {
  const { container } = task;
  const pin = async (image: string, auth: RegistryAuth | undefined): Promise<TaskSpec['pinned']> => {
    const name = parseImageName(image);
    if (name === undefined || name.digest !== undefined || !isNew(image)) return undefined;
    const found = await ofImage(
      image,
      (stop) => context.images.resolve(image, auth, stop, context.via),
      context,
    );
    return pinnedImage(pinnedName(name, found.digest), found.platforms);
  };
  const pinMount = async (mount: Mount): Promise<Mount> => {
    const { type, source = '' } = mount;
    const found = type === 'image' ? await pin(source, authForMounted(source, container)) : undefined;
    return found ? { ...mount, source: found.image } : mount;
  };
  const pinned = task.pinned ?? (await pin(container.image, container.registryAuth));
  const mounts = container.mounts && (await Promise.all(container.mounts.map(pinMount)));
  return { ...task, ...(pinned && { pinned }), ...(mounts && { container: { ...container, mounts } }) };
}

async function ofImage<T>(
  image: string,
  work: (signal: AbortSignal) => Promise<T>,
  context: Context,
): Promise<T> {
  try {
    return await inTime(work, RESOLVE_MS_MAX, context);
  } catch (error) {
    context.signal?.throwIfAborted();
    if (codeOf(error) === 'FORBIDDEN') throw error;
    throw refusal(image, `its registry has not sent it yet: ${messageOf(error)}. Try again`);
  }
}

function refusal(image: string, reason: string): ShoalError {
  return new ShoalError('FORBIDDEN', `image ${image} may not be used: ${reason}`);
}
