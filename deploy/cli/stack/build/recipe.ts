import { nameBelow } from '#proto/types/access/image-names.ts';
import type { StackBuild } from '../../compose/builds.ts';

/** One run of buildx, for all services whose builds are equal. */
export interface Recipe extends Pick<StackBuild, 'build' | 'secrets' | 'platform' | 'filter'> {
  readonly services: readonly StackBuild[];
}

export const SERVICE_CONTEXT = 'service:';

export function recipesOf(builds: readonly StackBuild[]): Recipe[] {
  const groups = Map.groupBy(builds, ({ build, secrets, platform }) =>
    JSON.stringify([build, secrets, platform]),
  );
  return [...groups.values()].map((services) => {
    const { build, secrets, platform, filter } = services[0] as StackBuild;
    return {
      services,
      build,
      secrets,
      ...(platform !== undefined && { platform }),
      ...(filter && { filter }),
    };
  });
}

/** Returns all names that the image gets. */
export function tagsOf({ services, build }: Recipe): string[] {
  return [...new Set([...services.map(({ image }) => image), ...(build.tags ?? [])])];
}

/** Returns the recipe with all its image's names below the prefix of a project. */
export function withPrefix(recipe: Recipe, prefix: string): Recipe {
  const services = recipe.services.map((each) => ({ ...each, image: nameBelow(prefix, each.image) }));
  const tags = (recipe.build.tags ?? []).map((tag) => nameBelow(prefix, tag));
  return { ...recipe, services, build: { ...recipe.build, tags } };
}

export function nameOf({ services }: Recipe): string {
  return services.map(({ service }) => service).join(', ');
}
