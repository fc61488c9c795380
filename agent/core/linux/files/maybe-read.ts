import { readdirSync, readFileSync } from 'node:fs';
import { maybeParseJson } from '#proto/base/json.ts';

/* Reads of files that may be missing, such as those of a process that has ended. All errors count as missing. */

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
