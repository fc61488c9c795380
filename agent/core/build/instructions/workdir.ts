import { posix } from 'node:path';
import { invalid } from '#proto/base/errors.ts';
import type { BuildStyle } from '#proto/dockerfile/style.ts';

/** Returns the working directory that WORKDIR sets. BuildKit keeps an absolute path as written, such as `/app/`. */
export function workdirOf(current: string | undefined, requested: string, style: BuildStyle): string {
  if (requested === '' && style === 'classic') throw invalid('cannot normalize nothing');
  const path = requested || (current ?? '');
  if (style === 'buildkit' && path.startsWith('/')) return path;
  return workdirIn(current, requested);
}

/** Returns a normalized absolute path. A relative path starts at the current working directory. */
export function workdirIn(current: string | undefined, requested: string): string {
  return posix
    .join('/', requested.startsWith('/') ? '' : (current ?? ''), requested)
    .replace(/(.)\/+$/, '$1');
}

/** Returns the absolute destination of a COPY. A path that names a folder ends with a slash. */
export function destinationIn(workdir: string | undefined, requested: string): string {
  const isFolder = /(^|\/)\.?$/.test(requested);
  const path = workdirIn(workdir, requested);
  return isFolder && !path.endsWith('/') ? `${path}/` : path;
}
