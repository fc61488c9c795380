import { isAbsolute, relative } from 'node:path';

/* Decides which paths of a project are volumes. Paths are absolute. */

export function isWithin(path: string, folder: string): boolean {
  const inside = relative(folder, path);
  return inside !== '..' && !inside.startsWith('../') && !isAbsolute(inside);
}

/**
 * Returns the paths that have a volume of their own. A volume that exists keeps its path whatever the file mounts around
 * it or in it, so that no change of the file hides its data.
 */
export function volumeRootsOf(kept: readonly string[], existing: readonly string[]): string[] {
  const isOutermost = (path: string): boolean =>
    !kept.some((other) => other !== path && isWithin(path, other));
  const owners = kept.flatMap((path) => rootOf(path, existing) ?? (isOutermost(path) ? path : []));
  const inner = existing.filter((root) => kept.some((path) => isWithin(root, path)));
  return [...new Set([...owners, ...inner])].sort();
}

/** Returns the innermost root that is, or contains, the path. */
export function rootOf(path: string, roots: readonly string[]): string | undefined {
  return roots.filter((root) => isWithin(path, root)).sort((a, b) => b.length - a.length)[0];
}

export function rootsBelow(path: string, roots: readonly string[]): string[] {
  return roots.filter((root) => root !== path && isWithin(root, path));
}
