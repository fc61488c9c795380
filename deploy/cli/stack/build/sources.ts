import { createHash } from 'node:crypto';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import type { BaseJson } from '#proto/api/stacks.ts';
import { BuildArgs } from '#proto/dockerfile/build-args.ts';
import { ignorePatternsIn } from '#proto/dockerfile/ignore.ts';
import { readDockerfile } from '#proto/dockerfile/instruction-parser.ts';
import type { Dockerfile, Instruction, Stage } from '#proto/dockerfile/instructions.ts';
import { contextPaths, isRemote, neededStages } from '#proto/dockerfile/needed.ts';
import { expandWord } from '#proto/dockerfile/shell-words.ts';
import { sourcesOf, stageByName, stageNamed } from '#proto/dockerfile/stage-references.ts';
import { nameOf } from '#proto/image/tar-entry.ts';
import { Checkout } from '../../compose/checkout/checkout.ts';
import type { ComposeBuild } from '../../compose/model.ts';
import { readIfPresent } from '../../endpoint.ts';
import { type BuildOrder, canonicalName } from './build-order.ts';
import { localDockerfile } from './buildx-arguments.ts';
import { portableContext } from './context-copy.ts';
import { type ContextFiles, hashContext, type Reading } from './context-hash.ts';
import { type Recipe, SERVICE_CONTEXT, tagsOf } from './recipe.ts';

/** All that decides what a build makes, with the builds that it needs. */
export interface Sources {
  /** Covers files and settings, and is the same in every folder and for every user. */
  readonly hash: string;
  /** The images that the instructions read, other than those of the stack's builds. */
  readonly bases: readonly BaseJson[];
}

/** How files are read. The second only recognises images that were built from a copy with another umask. */
export type View = 'portable' | 'lenient';

/** Variables of the client that change what buildx builds. */
const VARIABLES = ['DOCKER_DEFAULT_PLATFORM', 'SOURCE_DATE_EPOCH'];
const IMAGE_CONTEXT = 'docker-image://';

/**
 * Returns a function that reads the sources of each build once. It returns undefined for a build that has to run in every
 * deployment: its file asks for that, or only the build can tell what it reads. `order` must have no cycle.
 */
export function sourcesReader(
  order: BuildOrder,
  env: NodeJS.ProcessEnv = process.env,
): (recipe: Recipe, view?: View) => Sources | undefined {
  const known = new Map<Recipe, Map<View, Sources | undefined>>();
  const hashes = new Map<string, string>();
  const read = (recipe: Recipe, view: View = 'portable'): Sources | undefined => {
    const views = known.get(recipe) ?? new Map<View, Sources | undefined>();
    if (views.has(view)) return views.get(view);
    known.set(recipe, views);
    const needs = order.get(recipe) ?? [];
    const checkout = checkoutOf(recipe, view === 'lenient');
    const own = unlessInvalid(() => ownSources(recipe, needs, env, { checkout, hashes }));
    return views.set(view, joined([own, ...needs.map((each) => read(each, view))])).get(view);
  };
  return read;
}

/** Returns the sources of several builds as one value; undefined if one of them is unknown. */
export function joined(parts: readonly (Sources | undefined)[]): Sources | undefined {
  if (!parts.every((part) => part !== undefined)) return undefined;
  const bases = new Map(parts.flatMap((part) => part.bases).map((base) => [JSON.stringify(base), base]));
  return { hash: hashOf(parts.map(({ hash }) => hash)), bases: [...bases.values()] };
}

/** The order of an object's keys does not count. */
export function hashOf(value: unknown): string {
  const sorted = (_key: string, each: unknown): unknown =>
    typeof each === 'object' && each !== null && !Array.isArray(each)
      ? Object.fromEntries(Object.entries(each).sort(([a], [b]) => (a < b ? -1 : 1)))
      : each;
  return createHash('sha256').update(JSON.stringify(value, sorted)).digest('hex').slice(0, 32);
}

function checkoutOf({ build, filter }: Recipe, isLenient = false): Checkout {
  return new Checkout({ directory: build.context ?? '.', isLenient, filter });
}

/**
 * Returns the recipe with copies in `folder` of the files that another machine would have in another form. `readsAll` is true if
 * the triggers of a base image may read any file.
 */
export function portableRecipe(recipe: Recipe, folder: string, readsAll: boolean): Recipe {
  const [{ build }, checkout] = [recipe, checkoutOf(recipe)];
  const [{ context: own = '.', additional_contexts: others = {} }, file] = [build, localDockerfile(build)];
  const text = dockerfileText(build, checkout);
  const portable = (source: string, name: string, more: Partial<ContextFiles> = {}): string =>
    isAbsolute(source)
      ? portableContext(
          { folder: source, exclude: excludedIn(source), ...more },
          checkout,
          join(folder, name),
          readsAll,
        )
      : source;
  const exclude = isAbsolute(own) ? excludedIn(own, file) : [];
  const paths = unlessInvalid(() => dockerfileInputs(text, build))?.paths;
  const named = Object.entries(others).map(([name, source], at) => [name, portable(source, String(at))]);
  const copies = {
    context: portable(own, 'context', { exclude, paths }),
    additional_contexts: Object.fromEntries(named),
    ...(file && { dockerfile: portableDockerfile(file, text, join(folder, 'Dockerfile')) }),
  };
  return { ...recipe, build: { ...build, ...copies } };
}

function portableDockerfile(file: string, text: string, copy: string): string {
  if (text === readFileSync(file, 'utf8')) return file;
  writeFileSync(copy, text);
  const ignored = readIfPresent(`${file}.dockerignore`);
  if (ignored !== undefined) writeFileSync(`${copy}.dockerignore`, ignored);
  return copy;
}

function dockerfileText(build: ComposeBuild, checkout: Checkout): string {
  const file = localDockerfile(build);
  if (file === undefined) return build.dockerfile_inline ?? '';
  const text = readFileSync(file, 'utf8');
  return checkout.formOf(nameOf(file), statSync(file)).dropsCr ? text.replaceAll('\r', '') : text;
}

function unlessInvalid<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    // The build reports an invalid Dockerfile or a file that cannot be read, with its own words.
    return undefined;
  }
}

function ownSources(
  recipe: Recipe,
  needs: readonly Recipe[],
  env: NodeJS.ProcessEnv,
  reading: Reading,
): Sources | undefined {
  const { build, platform, secrets } = recipe;
  const { context: folder = '.', additional_contexts: contexts = {}, pull: Pull = false } = build;
  if (build.no_cache || build.no_cache_filter?.length || !isAbsolute(folder)) return undefined;
  const file = localDockerfile(build);
  const text = dockerfileText(build, reading.checkout);
  const inputs = dockerfileInputs(text, build);
  const named = Object.entries(contexts).map(
    ([name, source]) => [name, namedContextKey(source, reading)] as const,
  );
  if (inputs === undefined || named.some(([, key]) => key === undefined)) return undefined;
  const files = hashContext({ folder, exclude: excludedIn(folder, file), paths: inputs.paths }, reading);
  const settings = [
    settingsOf(build),
    platform,
    secrets.map(({ id }) => id),
    VARIABLES.map((name) => env[name]),
  ];
  const built = new Set(needs.flatMap(tagsOf).map(canonicalName));
  const images = [
    ...inputs.names.filter((name) => !Object.hasOwn(contexts, name)),
    ...Object.values(contexts).flatMap((source) => source.split(IMAGE_CONTEXT)[1] ?? []),
  ].filter((name) => !built.has(canonicalName(name)));
  const bases = images.sort().map((Image) => ({ Image, Pull }));
  return { hash: hashOf([text, files, Object.fromEntries(named), settings]), bases };
}

/** Leaves out paths of this machine, and the keys that change only how the result is obtained. All others count. */
function settingsOf(build: ComposeBuild): object {
  const { context: _, dockerfile: _file, additional_contexts: _contexts, secrets: _secrets, ...rest } = build;
  const { ssh: _ssh, cache_from: _from, cache_to: _to, pull: _pull, ...settings } = rest;
  return settings;
}

/** Returns undefined for a context that the daemon fetches. */
function namedContextKey(source: string, reading: Reading): string | undefined {
  if (isAbsolute(source)) return hashContext({ folder: source, exclude: excludedIn(source) }, reading);
  return source.startsWith(SERVICE_CONTEXT) || source.startsWith(IMAGE_CONTEXT) ? source : undefined;
}

/** The ignore file of a Dockerfile replaces that of the context. */
function excludedIn(folder: string, dockerfile?: string): string[] {
  const own = dockerfile === undefined ? undefined : readIfPresent(`${dockerfile}.dockerignore`);
  return ignorePatternsIn(own ?? readIfPresent(join(folder, '.dockerignore')) ?? '');
}

/** What the stages of a target read. */
interface DockerfileInputs {
  /** The names in FROM and `--from` that are no stages: images and named contexts. */
  readonly names: readonly string[];
  /** The paths and patterns of the context; undefined for all files. */
  readonly paths: readonly string[] | undefined;
}

/** Arguments whose values the builder chooses. */
const PREDEFINED = /\$\{?(TARGET|BUILD)(PLATFORM|OS|OSVERSION|ARCH|VARIANT|STAGE)\b/;

/** Returns undefined if only the build can tell what it reads. Throws if the Dockerfile is invalid. */
function dockerfileInputs(text: string, build: ComposeBuild): DockerfileInputs | undefined {
  const dockerfile = untilTarget(readDockerfile(text), build.target);
  const { stages, metaArgs } = dockerfile;
  const defaults = metaArgs.flatMap(({ args }) => args.map(({ value = '' }) => value));
  if (stages.length === 0 || [...defaults, ...stages.map(({ base }) => base)].some(usesPredefined))
    return undefined;
  const given = new Map(
    Object.entries(build.args ?? {}).filter((pair): pair is [string, string] => pair[1] !== null),
  );
  const globals = new BuildArgs(dockerfile, { style: 'buildkit', given, predefined: new Map() }).meta();
  const needed = neededStages(dockerfile, globals);
  const instructions = needed.flatMap((index) => (stages[index] as Stage).instructions);
  if (instructions.some(readsUnknown)) return undefined;
  const bases = needed.flatMap((index) => {
    const base = expandWord((stages[index] as Stage).base, globals, { escape: dockerfile.escape });
    return stages[stageByName(stages, base, index) ?? -1]?.name === base ? [] : base;
  });
  const copied = instructions.flatMap(sourcesOf).filter((from) => stageNamed(stages, from) === undefined);
  const paths = contextPaths(dockerfile, needed);
  const isPlain = !instructions.some(mayMountContext) && !paths?.some((path) => /["'`\\]/.test(path));
  const names = [...new Set([...bases, ...copied])].filter((name) => name !== 'scratch' && name !== '');
  return { names, paths: isPlain ? paths : undefined };
}

function usesPredefined(text: string): boolean {
  return PREDEFINED.test(text);
}

/** Returns the Dockerfile with the target as its last stage; without stages if it has no such target. */
function untilTarget(dockerfile: Dockerfile, target: string | undefined): Dockerfile {
  if (!target) return dockerfile;
  const index = dockerfile.stages.findLastIndex(({ name }) => name === target.toLowerCase());
  return { ...dockerfile, stages: dockerfile.stages.slice(0, index + 1) };
}

/** A variable may stand for an address, and a trigger may read anything in the builds that start from its stage. */
function readsUnknown(instruction: Instruction): boolean {
  if (instruction.kind !== 'add' || instruction.checksum !== undefined) return instruction.kind === 'onbuild';
  return instruction.sources.some(
    ({ path, heredoc }) => !heredoc && (isRemote(path) || /^["'$]|^\w*\$/.test(path)),
  );
}

/** `contextPaths` leaves out the mounts whose options are valid only after variables are replaced. */
function mayMountContext(instruction: Instruction): boolean {
  const isOther = (field: string): boolean => /^type=(cache|secret|ssh|tmpfs)$/.test(field);
  const mounts = instruction.kind === 'run' ? instruction.mounts : [];
  return mounts.some(({ fields, from }) => !from && !fields.some(isOther) && fields.join().includes('$'));
}
