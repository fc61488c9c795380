import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';

const ENTRIES_MAX = 2_000;
const FILE_BYTES_MAX = 64 * 1024;
const BYTES_MAX = 4 * 1024 * 1024;
/** Hidden files, libraries, documents, logs and Compose files do not say what a program connects to. */
const SKIPPED = /^\.|^(node_modules|vendor|venv)$|\.(md|log|lock)$|compose.*\.ya?ml$/;

/** Returns the text of a small file, or of those in a directory, the uppermost first. */
export function textsBelow(root: string): string[] {
  const [paths, texts]: [string[], string[]] = [[root], []];
  let bytes = 0;
  for (const path of paths) {
    const { names = [], data } = read(path);
    paths.push(...names.slice(0, ENTRIES_MAX - paths.length).map((name) => join(path, name)));
    if (data && !data.includes(0)) texts.push(data.toString());
    bytes += data?.length ?? 0;
    if (bytes > BYTES_MAX) break;
  }
  return texts;
}

/** A path that cannot be read is empty: the build or the mount that needs it reports that. */
function read(path: string): { names?: string[]; data?: Buffer } {
  try {
    const stats = statSync(path);
    if (stats.isDirectory())
      return {
        names: readdirSync(path)
          .filter((name) => !SKIPPED.test(name))
          .sort(),
      };
    return stats.isFile() && stats.size <= FILE_BYTES_MAX ? { data: readFileSync(path) } : {};
  } catch {
    return {};
  }
}
