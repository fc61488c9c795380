import { lstatSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';

const LINKS_MAX = 40;

/**
 * Resolves a path within a root file system as a process in it would: symbolic links never lead outside the root.
 * Missing parts are kept unchanged.
 */
export function pathInRoot(root: string, path: string): string {
  return join(
    root,
    resolveLinks(path, (part) => linkTarget(join(root, part))),
  );
}

/**
 * Resolves the symbolic links in a path of a tree and returns a relative path. `targetOf` returns the target of a link, and
 * undefined for anything else.
 */
export function resolveLinks(path: string, targetOf: (path: string) => string | undefined): string {
  const waiting = path.split('/').reverse();
  const resolved: string[] = [];
  let links = 0;
  for (let part = waiting.pop(); part !== undefined; part = waiting.pop()) {
    if (part === '' || part === '.') continue;
    if (part === '..') {
      resolved.pop();
      continue;
    }
    const target = targetOf([...resolved, part].join('/'));
    if (target === undefined) {
      resolved.push(part);
      continue;
    }
    links += 1;
    if (links > LINKS_MAX) throw Object.assign(new Error(`${path}: too many links`), { code: 'ELOOP' });
    if (target.startsWith('/')) resolved.length = 0;
    waiting.push(...target.split('/').reverse());
  }
  return resolved.join('/');
}

/** Returns the target of a symbolic link; undefined for anything else. */
export function linkTarget(path: string): string | undefined {
  try {
    return lstatSync(path).isSymbolicLink() ? readlinkSync(path) : undefined;
  } catch {
    return undefined;
  }
}
