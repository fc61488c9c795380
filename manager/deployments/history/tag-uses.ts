import { projectOf } from '#proto/types/access/owners.ts';
import { BASES_LABEL, parseBases } from '#proto/types/build-bases.ts';
import { parseImageName, pinnedName } from '#proto/types/image-name.ts';
import type { Service } from '#proto/types/objects.ts';
import { isOneOff } from '#proto/types/settings/read.ts';
import { withPinnedImage } from '#proto/types/specs.ts';
import { IMAGE_LABEL } from '#proto/types/stacks.ts';
import { isOfShoalDeploy } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';

/* Finds the tags on which the images of services depend. Pure. */

/** A tag that a service runs, or that its build has started from. */
export interface TagUse {
  readonly service: Service;
  /** `NAME:TAG`, in Docker's short form. */
  readonly tag: string;
  /** What the tag was then. Absent if nothing records that. */
  readonly digest?: string;
  /** `unrecorded`: the service's image is built, and its bases are unknown. */
  readonly kind: 'image' | 'base' | 'unrecorded';
  /** A build that has recorded nothing looks the same: `shoal deploy` has written the digest into the name. */
  readonly mayBeBuilt?: boolean;
  /** The project in which a member has built the image. */
  readonly project?: string;
}

/** Returns none for an image that the files name by its digest. */
export function tagUsesOf(view: StoreView, service: Service): TagUse[] {
  const { spec, pendingDelete, isConfined } = service;
  if (pendingDelete || isOneOff(spec)) return [];
  const { image, mounts = [] } = withPinnedImage(spec.task).container;
  const records = parseBases(spec.labels?.[BASES_LABEL]);
  const isBuilt = (name: string): boolean => records.has(parseImageName(name)?.digest ?? '');
  const built = [
    image,
    ...mounts.flatMap(({ type, source = '' }) => (type === 'image' ? source : [])),
  ].filter(isBuilt);
  const project = isConfined && { project: projectOf(view, 'service', service) };
  const ofBuilds = built.flatMap((name): TagUse[] => {
    const { tag, digest = '' } = split(name);
    const bases = records.get(digest);
    return bases
      ? bases.map((base) => ({ service, kind: 'base', ...split(base), ...project }))
      : [{ service, kind: 'unrecorded', tag }];
  });
  const all = [...(isBuilt(image) ? [] : ownUseOf(view, service, image)), ...ofBuilds];
  return [...new Map(all.map((use) => [keyOf(use), use])).values()];
}

function ownUseOf(view: StoreView, service: Service, image: string): TagUse[] {
  const { labels, task } = service.spec;
  const [name, inFiles] = [parseImageName(image), parseImageName(labels?.[IMAGE_LABEL] ?? '')];
  if (name === undefined) return [];
  if (name.digest !== undefined && (name.tag === undefined || name.digest === inFiles?.digest)) return [];
  const mayBeBuilt = task.container.image.includes('@') && isOfShoalDeploy(view, service);
  return [{ service, kind: 'image', ...split(image), mayBeBuilt }];
}

function split(image: string): Pick<TagUse, 'tag' | 'digest'> {
  const { digest, ...name } = parseImageName(image) ?? { name: image };
  return { tag: pinnedName(name, '').slice(0, -'@'.length), ...(digest && { digest }) };
}

/** A verdict holds only while the service has this digest of the tag. */
export function keyOf({ service, kind, tag, digest }: TagUse): string {
  return [service.id, kind, tag, digest].join(' ');
}
