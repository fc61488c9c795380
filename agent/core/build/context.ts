import { lstatSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { invalid } from '#proto/base/errors.ts';
import { spoolToFile } from '../image/archives/spool.ts';
import type { ImageStore } from '../image/image-store.ts';
import { pathInRoot } from '../linux/files/root-path.ts';
import { readDockerfile } from './language/instruction-parser.ts';
import type { Dockerfile } from './language/instructions.ts';
import { IgnorePatterns } from './tree/ignore.ts';

const DEFAULT_DOCKERFILE = 'Dockerfile';
const IGNORE_FILE = '.dockerignore';
/** Maximum size of a Dockerfile or .dockerignore, which are read into memory. */
export const DOCKERFILE_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Unpacks a build context into `folder`, removes the files excluded by `.dockerignore` and reads the Dockerfile.
 * INVALID_ARGUMENT with Docker's messages if either file is invalid.
 */
export async function prepareContext(
  archive: AsyncIterable<Uint8Array>,
  opts: { readonly dockerfile?: string },
  folder: string,
  store: ImageStore,
  signal: AbortSignal,
): Promise<Dockerfile> {
  await using file = await spoolToFile(store, archive, signal);
  await store.pool.run(
    'extract',
    { archive: file.path, target: folder, owner: { uid: 0, gid: 0 } },
    { signal },
  );
  const dockerfile = await readContextDockerfile(folder, opts.dockerfile);
  const patterns = (await readContextFile(folder, IGNORE_FILE)) ?? '';
  if (!new IgnorePatterns(patterns).isEmpty)
    await store.pool.run('ignore', { root: folder, patterns }, { signal });
  return dockerfile;
}

async function readContextDockerfile(folder: string, wanted = DEFAULT_DOCKERFILE): Promise<Dockerfile> {
  const names = wanted === DEFAULT_DOCKERFILE ? [wanted, wanted.toLowerCase()] : [wanted];
  for (const name of names) {
    const text = await readContextFile(folder, name);
    if (text === undefined) continue;
    if (text === '') throw invalid(`the Dockerfile (${name}) cannot be empty`);
    return readDockerfile(text, 'classic');
  }
  throw invalid(`Cannot locate specified Dockerfile: ${wanted}`);
}

/**
 * Reads a file of the build context; undefined if it does not exist. Symbolic links are resolved within the context.
 */
export async function readContextFile(folder: string, name: string): Promise<string | undefined> {
  const path = pathInRoot(folder, name);
  const size = sizeOf(path);
  if (size === undefined) return undefined;
  if (size > DOCKERFILE_BYTES_MAX) {
    throw invalid(`${name} has ${size} bytes, more than the ${DOCKERFILE_BYTES_MAX} allowed`);
  }
  return await readFile(path, 'utf8');
}

function sizeOf(path: string): number | undefined {
  try {
    const stats = lstatSync(path);
    return stats.isFile() ? stats.size : undefined;
  } catch {
    return undefined;
  }
}
