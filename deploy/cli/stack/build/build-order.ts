import { fullName, tryParseReference, withDefaultTag } from '#proto/image/reference.ts';
import type { ComposeBuild } from '../../compose/model.ts';
import { type Recipe, SERVICE_CONTEXT, tagsOf } from './recipe.ts';

/** For each build, the builds whose images it reads. */
export type BuildOrder = ReadonlyMap<Recipe, readonly Recipe[]>;

/** A build waits for another if a context names that service, or if its Dockerfile or its arguments name that image. */
export function buildOrder(
  recipes: readonly Recipe[],
  dockerfileOf: (build: ComposeBuild) => string,
): BuildOrder {
  const needsOf = (recipe: Recipe): Recipe[] => {
    const services = servicesNamedBy(recipe.build);
    const images = new Set(imagesNamedBy(recipe.build, dockerfileOf(recipe.build)).map(canonicalName));
    // A tag that both builds set is no dependency: neither can mean the other's image by it.
    const own = new Set(tagsOf(recipe).map(canonicalName));
    return recipes.filter(
      (other) =>
        other.services.some(({ service }) => services.includes(service)) ||
        tagsOf(other)
          .map(canonicalName)
          .some((tag) => images.has(tag) && !own.has(tag)),
    );
  };
  return new Map(recipes.map((recipe) => [recipe, needsOf(recipe)]));
}

export function servicesNamedBy({ additional_contexts = {} }: ComposeBuild): string[] {
  return Object.values(additional_contexts)
    .filter((source) => source.startsWith(SERVICE_CONTEXT))
    .map((source) => source.slice(SERVICE_CONTEXT.length));
}

/** Returns the sources of `FROM`, `--from`, mounts and contexts, with the values of arguments put in. */
function imagesNamedBy({ args = {}, additional_contexts = {} }: ComposeBuild, dockerfile: string): string[] {
  const text = dockerfile.replace(/^\s*#.*/gm, '').replace(/\\\r?\n/g, '');
  const all = (pattern: RegExp): string[][] => [...text.matchAll(pattern)].map((match) => match.slice(1));
  const defaults = new Map(all(/^\s*ARG\s+(\w+)=["']?([^\s"']*)/gim).map(([name, value]) => [name, value]));
  const expand = (word: string): string =>
    word.replace(
      /\$(?:(\w+)|\{(\w+)(?::?-([^}]*))?\})/g,
      (_all, plain?: string, braced = '', fallback = '') => {
        const name = plain ?? (braced as string);
        return args[name] ?? defaults.get(name) ?? (fallback as string);
      },
    );
  const stages = all(/^\s*FROM\s.*\sAS\s+(\S+)/gim).flat();
  const hidden = new Set([...stages.map((name) => name.toLowerCase()), ...Object.keys(additional_contexts)]);
  const words = [...all(/^\s*FROM\s+(?:--\S+\s+)*(\S+)/gim), ...all(/(?:--|[=,])from=([^\s,]+)/gi)].flat();
  const contexts = Object.values(additional_contexts).flatMap(
    (source) => /^docker-image:\/\/(.*)/.exec(source)?.[1] ?? [],
  );
  return [...words.map(expand).filter((name) => !hidden.has(name)), ...contexts];
}

/** Returns one spelling for all forms of an image's name. */
export function canonicalName(image: string): string {
  const reference = tryParseReference(image);
  return reference === undefined ? image : fullName(withDefaultTag(reference));
}

/** Returns the builds that need their own image, directly or through others. */
export function buildsInCycles(order: BuildOrder): Recipe[] {
  return [...order.keys()].filter((recipe) => {
    const reached = new Set(order.get(recipe));
    for (const other of reached) for (const next of order.get(other) ?? []) reached.add(next);
    return reached.has(recipe);
  });
}
