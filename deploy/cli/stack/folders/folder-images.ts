import type { Transport } from '#proto/api/client.ts';
import { ApiError, callApi } from '#proto/api/client.ts';
import type { MountJson } from '#proto/api/docker.ts';
import type { NamedJson, StackJson } from '#proto/api/stacks.ts';
import { imagePrefixOf } from '#proto/types/access/image-names.ts';
import { FOLDER_SETTINGS } from '#proto/types/settings/folder-table.ts';
import type { StackState, Upload } from '../../compose/folders/places.ts';

/* Chooses the images for the folders of a stack: those that its services have, or new ones. */

/** For an administrator's folders. No project has a name with a dot, so no member may use them, and no registry is asked. */
const OF_ADMINISTRATORS = imagePrefixOf('project.folders');
const IMAGE_LABELS = [FOLDER_SETTINGS.filesImage.label, FOLDER_SETTINGS.dataImage.label];

interface ServiceJson extends NamedJson {
  readonly TaskTemplate?: { readonly ContainerSpec?: { readonly Mounts?: readonly MountJson[] } };
}

export interface FolderImages {
  /** With the final names; those of `missing` lack their digests. */
  readonly stack: StackJson;
  readonly missing: readonly Upload[];
}

/** A service that has the same files keeps its image, also that of another user, unless the cluster has lost it. */
export async function chooseFolderImages(
  { stack, uploads, running }: { stack: StackJson; uploads: readonly Upload[]; running: StackState },
  client: Transport,
  prefix: string,
): Promise<FolderImages> {
  const named = new Map(
    uploads.map((each) => [each.image, { ...each, image: (prefix || OF_ADMINISTRATORS) + each.image }]),
  );
  const imagesOf = (service: string): string[] =>
    (running.services.get(service)?.mounts ?? []).flatMap(imagesIn);
  const isVersionOf = (had: string, image: string): boolean => had.includes(`/${image}@`);
  const had = [...running.services.keys()].flatMap(imagesOf);
  const same = [...new Set(had)].filter((each) => uploads.some(({ image }) => isVersionOf(each, image)));
  const lost = new Set(
    (await Promise.all(same.map(async (each) => ((await isLost(each, client)) ? [each] : [])))).flat(),
  );
  const missing = new Set<Upload>();
  const chosen = withFolderImages(stack, (image, service) => {
    const upload = named.get(image);
    const reusable = upload && !upload.isForced ? imagesOf(service) : [];
    const kept = reusable.find((each) => isVersionOf(each, image) && !lost.has(each));
    if (upload && !kept) missing.add(upload);
    return kept ?? upload?.image ?? image;
  });
  return { stack: chosen, missing: [...missing] };
}

/** A member may not ask about an administrator's image, which then counts as present. */
async function isLost(image: string, client: Transport): Promise<boolean> {
  try {
    await callApi(client, 'GET /distribution/{name*}/json', { name: image });
    return false;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return error.status === 404;
  }
}

/** Returns the images that the mounts of a stack name. */
export function folderImagesOf({ Services }: StackJson): string[] {
  return Services.flatMap(
    (service: ServiceJson) => service.TaskTemplate?.ContainerSpec?.Mounts ?? [],
  ).flatMap(imagesIn);
}

/** Returns the images that a service mounts, and those with the project's files for its volumes, by their targets. */
export function filesByTargetOf(service: ServiceJson): Record<string, string | undefined> {
  const mounts = service.TaskTemplate?.ContainerSpec?.Mounts ?? [];
  return Object.fromEntries(mounts.map((mount) => [mount.Target, imagesIn(mount)[0]]));
}

function imagesIn({ Type, Source, VolumeOptions }: MountJson): string[] {
  return Type === 'image'
    ? [Source ?? '']
    : IMAGE_LABELS.flatMap((label) => VolumeOptions?.Labels?.[label] ?? []);
}

/** Returns the stack with other names for the images of its mounts. */
export function withFolderImages<Stack extends StackJson>(
  stack: Stack,
  rename: (image: string, service: string) => string,
): Stack {
  const Services = stack.Services.map((service: ServiceJson) => {
    const container = service.TaskTemplate?.ContainerSpec;
    const Mounts = container?.Mounts?.map((mount) => renamed(mount, (image) => rename(image, service.Name)));
    return Mounts
      ? { ...service, TaskTemplate: { ...service.TaskTemplate, ContainerSpec: { ...container, Mounts } } }
      : service;
  });
  return { ...stack, Services };
}

function renamed(mount: MountJson, rename: (image: string) => string): MountJson {
  const { Type, Source, VolumeOptions } = mount;
  if (Type === 'image' && Source) return { ...mount, Source: rename(Source) };
  if (VolumeOptions?.Labels === undefined) return mount;
  const labels = Object.entries(VolumeOptions.Labels).map(([label, value]) => [
    label,
    IMAGE_LABELS.some((each) => each === label) ? rename(value) : value,
  ]);
  return { ...mount, VolumeOptions: { ...VolumeOptions, Labels: Object.fromEntries(labels) } };
}
