import { ShoalError } from '../../base/errors.ts';
import type { Caller } from './caller.ts';
import { ALL_PROJECTS, hasRole } from './rights.ts';

/*
 * All projects share the image store of a node, so the name of an image says whose it is: `shoal.internal/PROJECT/NAME`
 * belongs to a project, and `shoal.internal/NAME` is an administrator's image for all of them.
 */

/** No registry is ever asked for these names, and no public one can have them: ICANN has reserved `.internal`. */
export const CLUSTER_DOMAIN = 'shoal.internal';

/** Returns the start of a project's image names. */
export function imagePrefixOf(project: string): string {
  return `${CLUSTER_DOMAIN}/${project}/`;
}

/** Returns the project of a repository; ALL_PROJECTS for a shared one, and undefined for that of a registry. */
export function projectOfImage(name: { readonly domain: string; readonly path: string }): string | undefined {
  if (name.domain !== CLUSTER_DOMAIN) return undefined;
  const [first, second] = name.path.split('/');
  return second === undefined ? ALL_PROJECTS : first;
}

/**
 * Returns the name that an image gets below the prefix of a project. A registry's host becomes a part of the path. A name
 * that says whose it is stays, as do all names for the empty prefix.
 */
export function nameBelow(prefix: string, image: string): string {
  if (prefix === '' || image.startsWith(`${CLUSTER_DOMAIN}/`)) return image;
  const slash = image.indexOf('/');
  if (slash < 0) return prefix + image;
  const words = image
    .slice(0, slash)
    .toLowerCase()
    .split(/[:[\]]+/);
  return prefix + words.filter((word) => word !== '').join('-') + image.slice(slash);
}

/** Returns the project of a build that names none: that of the credential, else the only one in which the caller may build. */
export function defaultBuildProject({ name, rights, project }: Caller): string {
  const named = project === undefined ? rights.grants.map((grant) => grant.project) : [project];
  const [only, other] = new Set(named.filter((each) => hasRole(rights, 'deployer', each)));
  if (only !== undefined && only !== ALL_PROJECTS && other === undefined) return only;
  throw new ShoalError(
    'FORBIDDEN',
    `the project of the build is unknown, as ${name} may not build in exactly one: choose it with "shoal login HOST --project NAME", or name the image ${imagePrefixOf('PROJECT')}NAME`,
  );
}
