import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { NamedJson, StackJson } from '#proto/api/stacks.ts';
import { elapsed } from '#proto/base/duration.ts';
import { messageOf } from '#proto/base/errors.ts';
import { withShortDigests } from '#proto/base/text.ts';
import { nameBelow } from '#proto/types/access/image-names.ts';
import { parseImageName, pinnedName } from '#proto/types/image-name.ts';
import type { StackBuild } from '../../compose/builds.ts';
import type { MountJson } from '../../compose/project.ts';
import type { Board, Row } from '../board.ts';
import { type BuildOrder, canonicalName } from './build-order.ts';
import { BuildError, type BuildxOpts } from './buildx.ts';
import { type BuildxCall, buildxCall } from './buildx-arguments.ts';
import { nameOf, type Recipe, withPrefix } from './recipe.ts';

type StepOpts = Omit<BuildxOpts, 'address'>;

interface WantedImage {
  readonly recipe: Recipe;
  /** The start of the image's names in the cluster. */
  readonly prefix: string;
  /** The results of earlier builds, by service. */
  readonly images: ReadonlyMap<string, string>;
}

export interface BuiltImage {
  readonly digest: string;
  /** For the build's row. */
  readonly note?: string;
}

/** Builds one image, and leaves it on a manager. */
export type BuildImage = (wanted: WantedImage, opts: StepOpts) => Promise<BuiltImage>;

/** Builds on a manager. `buildx` returns the digest. */
export function onDaemon(buildx: (call: BuildxCall, opts: StepOpts) => Promise<string>): BuildImage {
  return async ({ recipe, prefix, images }, opts) => {
    const call = buildxCall(withPrefix(recipe, prefix), (service) => images.get(service) ?? service);
    return { digest: await buildx(call, opts) };
  };
}

interface BuildModules {
  readonly build: BuildImage;
  /** Returns the recipe to run. It may have files in the folder, which is private and lasts as long as the build. */
  readonly prepare?: (recipe: Recipe, folder: string) => Recipe;
  readonly board: Pick<Board, 'show'>;
}

/** Builds that run at the same time. Each is a process here, and one or more containers on the manager. */
const BUILDS_MAX = 8;

/**
 * Runs the builds side by side, each after those that it needs. Returns `NAME:TAG@DIGEST` by the service's short name. The
 * first failure cancels the other builds and is thrown as a BuildError. The images' names get `prefix`.
 */
export async function runBuilds(
  order: BuildOrder,
  modules: BuildModules,
  signal: AbortSignal,
  prefix = '',
): Promise<Map<string, string>> {
  const images = new Map<string, string>();
  const rows = new Map([...order.keys()].map((recipe) => [recipe, rowOf(recipe, 'waiting')]));
  const failed = new AbortController();
  const stop = AbortSignal.any([signal, failed.signal]);
  const show = (recipe: Recipe, state: BuildState, detail?: string): void => {
    modules.board.show([...rows.set(recipe, rowOf(recipe, state, detail)).values()]);
  };
  const build = async (recipe: Recipe): Promise<void> => {
    const startMs = performance.now();
    const named = withPrefix(recipe, prefix);
    show(recipe, 'building');
    try {
      using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-context-'));
      const prepared = modules.prepare?.(recipe, folder.path) ?? recipe;
      const { digest, note = [] } = await modules.build(
        { recipe: prepared, prefix, images },
        {
          signal: stop,
          onStep: (step) => show(recipe, 'building', step),
        },
      );
      for (const { service, image } of named.services) images.set(service, withDigest(image, digest));
      show(
        recipe,
        'built',
        [withShortDigests(digest), elapsed(performance.now() - startMs), note].flat().join('  '),
      );
    } catch (error) {
      show(recipe, stop.aborted ? 'cancelled' : 'failed');
      const output = error instanceof BuildError ? error.output : [];
      failed.abort(new BuildError(`The build of ${nameOf(recipe)} failed: ${messageOf(error)}`, output));
    }
  };
  await inOrder(order, build, stop);
  stop.throwIfAborted();
  return images;
}

/** Calls `build`, which must not throw, for each recipe. After `stop` it starts no more, and waits for those that run. */
async function inOrder(
  order: BuildOrder,
  build: (recipe: Recipe) => Promise<void>,
  stop: AbortSignal,
): Promise<void> {
  const waiting = new Map(order);
  const running = new Map<Recipe, Promise<unknown>>();
  do {
    for (const [recipe, needs] of waiting) {
      if (stop.aborted || running.size >= BUILDS_MAX) break;
      if (needs.some((other) => waiting.has(other) || running.has(other))) continue;
      waiting.delete(recipe);
      running.set(
        recipe,
        build(recipe).then(() => running.delete(recipe)),
      );
    }
    if (running.size === 0) return;
    await Promise.race(running.values());
  } while (waiting.size + running.size > 0);
}

type BuildState = 'waiting' | 'building' | 'built' | 'failed' | 'cancelled';

const STYLES: Readonly<Record<BuildState, Pick<Row, 'color' | 'isBrief'>>> = {
  waiting: { color: 'dim', isBrief: true },
  building: { isBrief: true },
  built: { color: 'green' },
  failed: { color: 'red' },
  cancelled: { color: 'dim' },
};

function rowOf(recipe: Recipe, state: BuildState, detail = ''): Row {
  return { name: nameOf(recipe), state, detail, ...STYLES[state] };
}

function withDigest(image: string, digest: string): string {
  return pinnedName(parseImageName(image) ?? { name: image }, digest);
}

interface ServiceJson extends NamedJson {
  readonly TaskTemplate?: { readonly ContainerSpec?: ContainerJson };
}

interface ContainerJson {
  readonly Image?: string;
  readonly Mounts?: readonly MountJson[];
}

export function imageOf(service: ServiceJson): string {
  return service.TaskTemplate?.ContainerSpec?.Image ?? '';
}

/** Returns the images that a service mounts, by their targets. */
export function imageMountsOf(service: ServiceJson): Record<string, string> {
  const mounts = (service.TaskTemplate?.ContainerSpec?.Mounts ?? []).filter(({ Type }) => Type === 'image');
  return Object.fromEntries(mounts.map(({ Target = '', Source = '' }) => [Target, Source]));
}

/** Returns the build that makes a service's image: its own, or that of another service with the same image. */
export function buildFor(service: NamedJson, builds: readonly StackBuild[]): StackBuild | undefined {
  return builds.find(({ fullName }) => fullName === service.Name) ?? buildNamed(imageOf(service), builds);
}

export function buildNamed(name: string, builds: readonly StackBuild[]): StackBuild | undefined {
  const wanted = canonicalName(name);
  return builds.find(({ image }) => canonicalName(image) === wanted);
}

/** Returns the stack with the names that `runBuilds` will give to its images. */
export function withPlannedImages(
  stack: StackJson,
  builds: readonly StackBuild[],
  prefix: string,
): StackJson {
  if (prefix === '') return stack;
  const names = builds.map(({ service, image }) => [service, nameBelow(prefix, image)] as const);
  return withBuiltImages(stack, builds, new Map(names));
}

/** Returns the stack with the results of `runBuilds` as the images that its services run or mount. */
export function withBuiltImages(
  stack: StackJson,
  builds: readonly StackBuild[],
  images: ReadonlyMap<string, string>,
): StackJson {
  const resultOf = (build: StackBuild | undefined): string | undefined => build && images.get(build.service);
  const Services = stack.Services.map((service) =>
    withImages(service, resultOf(buildFor(service, builds)), ({ Source = '' }) =>
      resultOf(buildNamed(Source, builds)),
    ),
  );
  return { ...stack, Services };
}

/** Returns the service with another image, and other sources for its mounts of images. Undefined changes nothing. */
export function withImages(
  service: ServiceJson,
  image: string | undefined,
  sourceOf: (mount: MountJson) => string | undefined,
): ServiceJson {
  const mountOf = (mount: MountJson): MountJson => {
    const Source = mount.Type === 'image' && sourceOf(mount);
    return Source ? { ...mount, Source } : mount;
  };
  const container = service.TaskTemplate?.ContainerSpec;
  const ContainerSpec = {
    ...container,
    Image: image ?? imageOf(service),
    ...(container?.Mounts && { Mounts: container.Mounts.map(mountOf) }),
  };
  return { ...service, TaskTemplate: { ...service.TaskTemplate, ContainerSpec } };
}
