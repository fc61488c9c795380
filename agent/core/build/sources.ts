import { codeOf, invalid, ShoalError } from '#proto/base/errors.ts';
import type { RegistryAuth } from '../engine.ts';
import { isDigest } from '../image/digest.ts';
import type { StoredImage } from '../image/image-table.ts';
import {
  configPlatform,
  formatPlatform,
  HOST_PLATFORM,
  parsePlatform,
  samePlatform,
} from '../image/platform.ts';
import type { ProgressSink } from '../image/progress.ts';
import { DEFAULT_DOMAIN, parseReference, type Reference } from '../image/reference.ts';
import { type Build, withInvalidArgument } from './build.ts';
import type { NamedImage } from './build-sources.ts';
import type { Stage } from './language/instructions.ts';
import { expandWord } from './language/shell-words.ts';
import { plainPath } from './needed.ts';
import { imageForPlatform, localImage } from './platform-images.ts';
import type { StageBuild } from './stage-build.ts';

/** Name of the empty base image. */
const SCRATCH = 'scratch';
/** The key under which `docker login` saves the credentials of the default registry. */
const DEFAULT_AUTH_KEY = 'https://index.docker.io/v1/';

/** Returns the base image of a stage; undefined for `FROM scratch` or a stage without an image. */
export async function baseImage(
  build: Build,
  index: number,
  progress: ProgressSink,
): Promise<StoredImage | undefined> {
  const stage = build.dockerfile.stages[index] as Stage;
  const name = expandMetaArgs(build, stage.base);
  if (name === '') throw invalid(`base name (${stage.base}) should not be blank`);
  const earlier = build.stages.byName(name, index);
  if (earlier !== undefined) return await build.stages.result(earlier);
  const context = await build.sources.namedContext(name);
  if (context && 'folder' in context)
    throw invalid(`FROM ${name}: the build context ${name} is a folder, not an image`);
  if (!context && name === SCRATCH) return undefined;
  const wanted = expandMetaArgs(build, stage.platform ?? build.options.platform ?? '');
  const platform = build.style === 'buildkit' && wanted !== '' ? parsePlatform(wanted) : build.platform;
  const image = await findOrPullImage(build, imageIn(build, context, platform) ?? name, progress, platform);
  if (build.style === 'classic' && wanted !== '') await checkPlatform(build, image, wanted);
  return image;
}

function expandMetaArgs(build: Build, text: string): string {
  return withInvalidArgument(() => expandWord(text, build.args.meta(), { escape: build.dockerfile.escape }));
}

/**
 * Warns if the base image has another platform than requested. The build uses the image nevertheless, as the classic
 * builder only builds for this machine's platform.
 */
async function checkPlatform({ report }: Build, image: StoredImage, wanted: string): Promise<void> {
  const platform = parsePlatform(wanted);
  const found = configPlatform(image.config);
  if (samePlatform(platform, found)) return;
  await report.warning(
    `[Warning] The requested platform (${formatPlatform(platform)}) is not the image's (${formatPlatform(found)}): build is ignored`,
  );
}

/**
 * Returns the files that `--from` refers to: an earlier stage by name or number, a named context, or an image by
 * reference.
 */
export async function filesFrom(stage: StageBuild, from: string): Promise<CopiedFrom> {
  const { build, index } = stage;
  if (build.style === 'buildkit') checkStageOrder(build, from, index);
  try {
    const earlier = build.stages.find(from, index);
    if (earlier !== undefined) return { image: await build.stages.result(earlier) };
    const context = await build.sources.namedContext(from);
    if (context && 'folder' in context) return context;
    return { image: await findOrPullImage(build, imageIn(build, context) ?? from, stage.report.progress) };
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

/** Throws INVALID_ARGUMENT with BuildKit's message if `from` names the current stage or a later one. */
function checkStageOrder({ dockerfile: { stages } }: Build, from: string, current: number): void {
  const named = stages.findIndex(({ name }) => name === from.toLowerCase());
  const found = named < 0 && /^\d+$/.test(from) ? Number(from) : named;
  if (found < current) return;
  const name = stages[current]?.name ?? `stage-${current}`;
  throw invalid(
    found === current
      ? `circular dependency detected on stage: ${name}`
      : `cannot copy from stage ${JSON.stringify(from)}, it needs to be defined before current stage ${JSON.stringify(name)}`,
  );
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
  // Never pull an image id: it names the result of another build, which no registry has.
  const pull = build.options.pull && !isDigest(name);
  if (!samePlatform(platform, HOST_PLATFORM)) {
    const { signal } = build;
    const auth = authFor(build, parseReference(name));
    const opts = { platform, pull, auth, progress, signal };
    return leased(build, await imageForPlatform(images, name, opts));
  }
  const localBase = pull ? undefined : localImage(images, name);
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
