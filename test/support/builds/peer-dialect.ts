import { posix } from 'node:path';
import type { BuildCase } from './build-case.ts';

/**
 * Returns the same build in words that the frontend built into dockerd knows. The frontends that know the original are
 * images in a public registry, which tests do not use.
 */
export function inPeerDialect(given: BuildCase): BuildCase {
  if (given.isClassic) return given;
  const dockerfile = given.dockerfile
    .replace(/^(\ufeff?)# syntax=.*\r?\n/, '$1')
    .replaceAll('--security=sandbox', '')
    .replace(COPY_WITH_PARENTS, withoutParents);
  return { ...given, dockerfile };
}

/** Blanks between words, with continued lines and comments among them. */
const GAP = String.raw`(?:[ \t]|[\\${'`'}][ \t]*\r?\n(?:[ \t]*(?:#.*)?\r?\n)*)+`;
const WORD = String.raw`[^\s\\${'`'}]+`;
const COPY_WITH_PARENTS = new RegExp(`(?<=copy${GAP})--parents((?:${GAP}--${WORD})*${GAP})(${WORD})`, 'gi');

/**
 * BuildKit implements `--parents` as a copy of the folder before `/./`, or of the root, that includes only the paths that
 * match the rest. Excluding everything but these paths selects the same files.
 */
function withoutParents(_whole: string, flags: string, source: string): string {
  const pivot = source.indexOf('/./');
  const [folder, pattern] = pivot < 0 ? ['', source] : [source.slice(0, pivot), source.slice(pivot + 3)];
  return `--exclude=* --exclude=!${posix.resolve('/', pattern).slice(1)}${flags}/${folder}`;
}
