import { codeOf, ShoalError } from '#proto/base/errors.ts';
import { plainPath } from '#proto/dockerfile/needed.ts';
import { checkOrder, stageNamed } from '#proto/dockerfile/stage-references.ts';
import { isDigest } from '#proto/image/digest.ts';
import { configPlatform, HOST_PLATFORM, samePlatform } from '#proto/image/platform.ts';
import { DEFAULT_DOMAIN, parseReference, type Reference } from '#proto/image/reference.ts';
import type { RegistryAuth } from '../engine.ts';
import type { StoredImage } from '../image/image-table.ts';
import type { ProgressSink } from '../image/progress.ts';
import { type Build, withInvalidArgument } from './build.ts';
import type { NamedImage } from './build-sources.ts';
import { imageForPlatform, localImage, suitsPlatform } from './platform-images.ts';
import { projectImage } from './project-sources.ts';
import type { StageBuild } from './stage-build.ts';

/** Name of the empty base image. */
const SCRATCH = 'scratch';
/** The key under which `docker login` saves the credentials of the default registry. */
const DEFAULT_AUTH_KEY = 'https://index.docker.io/v1/';

/**
 * Returns the files that `--from` refers to: an earlier stage by name or number, a named context, or an image by
 * reference.
 */
export async function filesFrom(stage: StageBuild, from: string): Promise<CopiedFrom> {
  const { build, index } = stage;
  const name = build.style === 'buildkit' ? outsideName(stage, from) : undefined;
  try {
    const earlier = name === undefined ? build.stages.find(from, index) : undefined;
    if (earlier !== undefined) return { image: (await build.stages.result(earlier)).image };
    return await contextOrImage(build, name ?? from, stage.report.progress);
  } catch (error) {
    build.signal.throwIfAborted();
    const code = codeOf(error) === 'INTERNAL' ? 'INVALID_ARGUMENT' : codeOf(error);
    throw new ShoalError(code, `invalid from flag value ${from}: ${(error as Error).message}`, {
      cause: error,
    });
  }
}

/**
 * Returns a folder that contains these paths of the build context. If a path is not among those that the Dockerfile names,
 * as with an ONBUILD trigger of a base image, the whole context is fetched.
 */
export async function contextFolder(
  { sources, contextPaths: known }: Build,
  paths: readonly string[],
): Promise<string> {
  return await sources.context(paths.every((path) => known?.includes(plainPath(path))) ? known : undefined);
}

/** Returns the image of a named context that suits the platform best. */
function imageIn(
  { modules, platform: target }: Build,
  context: NamedImage | undefined,
  platform = target,
): string | undefined {
  const { store } = modules.images;
  const suits = (id: string): boolean => samePlatform(configPlatform(store.config(id)), platform);
  return context?.variants?.find(suits) ?? context?.image;
}

/** Returns the name of the context or image that `from` stands for in BuildKit; undefined for an earlier stage. */
function outsideName(
  { build, index }: Pick<StageBuild, 'build' | 'index'>,
  from: string,
): string | undefined {
  const { stages } = build.dockerfile;
  const source = withInvalidArgument(() => stageNamed(stages, from));
  if (source === undefined) return from;
  // The instructions of the Dockerfile were checked before the build, but not the triggers of base images.
  withInvalidArgument(() => checkOrder(stages, source, index));
  return stages[source]?.isContext ? stages[source].name : undefined;
}

/** Returns the named context or image with this name, which is not that of a stage. */
export async function contextOrImage(
  build: Build,
  name: string,
  progress: ProgressSink,
  platform = build.platform,
): Promise<CopiedFrom> {
  const context = await build.sources.namedContext(name, platform);
  if (context && 'folder' in context) return context;
  const image = imageIn(build, context, platform) ?? name;
  // The client has chosen these images, so one for another platform is no mistake: a target may copy from any other.
  if (context?.variants) return { image: leased(build, build.modules.images.store.find(image)) };
  return { image: image === SCRATCH ? undefined : await findOrPullImage(build, image, progress, platform) };
}

/** A folder, or an image; undefined for an image without files. */
export type CopiedFrom = { readonly folder: string } | { readonly image: StoredImage | undefined };

/** Returns an image from this node's store, or fetches it. */
async function findOrPullImage(
  build: Build,
  name: string,
  progress: ProgressSink,
  platform = build.platform,
): Promise<StoredImage> {
  const { images } = build.modules;
  const { project } = build.options;
  if (project !== undefined) {
    const auth = authFor(build, parseReference(name));
    const opts = { platform, pull: true, auth, progress, signal: build.signal };
    return leased(build, await projectImage(images, project, name, opts));
  }
  // Never pull an image id: it names the result of another build, which no registry has.
  const pull = build.options.pull && !isDigest(name);
  if (!pull) await images.renewCopy(name, { progress, signal: build.signal });
  const localBase = pull ? undefined : localImage(images, name);
  // Without `--platform`, a build takes the local image whatever platform it is for.
  const isUnsuitable = localBase && build.options.platform && !suitsPlatform(localBase, platform);
  if (isUnsuitable || !samePlatform(platform, HOST_PLATFORM)) {
    const { signal } = build;
    const auth = authFor(build, parseReference(name));
    const opts = { platform, pull, auth, progress, signal };
    return leased(build, await imageForPlatform(images, name, opts));
  }
  if (localBase) return leased(build, localBase);
  const reference = parseReference(name);
  const auth = authFor(build, reference);
  if (pull) await images.pull(reference, { auth, progress, signal: build.signal });
  else await images.ensure(name, auth, build.signal, progress);
  return leased(build, images.store.find(name));
}

function leased(build: Build, image: StoredImage): StoredImage {
  build.results.lease.add(image.id);
  return image;
}

function authFor({ options }: Build, { domain }: Reference): RegistryAuth | undefined {
  const { auths } = options;
  const known = Object.entries(auths).find(([key]) => hostOf(key) === domain);
  return domain === DEFAULT_DOMAIN ? (auths[DEFAULT_AUTH_KEY] ?? known?.[1]) : known?.[1];
}

function hostOf(key: string): string {
  return key.replace(/^https?:\/\//, '').replace(/\/.*$/, '');
}
