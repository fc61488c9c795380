import { readdirSync, readFileSync, type Stats, statSync } from 'node:fs';
import { maybeParseJson } from '#proto/base/json.ts';

/* Reads of files that may be missing, such as those of a process that has ended. */

export function maybeReadText(path: string, encoding: BufferEncoding = 'utf8'): string | undefined {
  try {
    return readFileSync(path, encoding);
  } catch {
    return undefined;
  }
}

/** Returns undefined also if the content is not JSON. */
export function maybeReadJson(path: string): unknown {
  return maybeParseJson(maybeReadText(path) ?? '');
}

/** Returns the names in a folder; none if it is missing. */
export function entryNames(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

/** Returns undefined if the path leads to no file that can be examined. */
export function maybeStat(path: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}

/** For `catch`: throws every error but that of a missing file. */
export function ignoreMissing(error: unknown): undefined {
  if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
}
