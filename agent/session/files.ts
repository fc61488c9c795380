import { readFile } from 'node:fs/promises';
import { messageOf } from '#proto/base/errors.ts';
import { replaceFile } from '../core/linux/files/durable.ts';

/** Format that this version writes, and the newest it reads. */
const FORMAT = 1;

/** What to do about a lost file of a node's membership. Without `--force`, a manager refuses to erase its state. */
const MEMBERSHIP_REMEDY =
  'Restore it from a backup and restart the daemon. Without one, delete it, restart the daemon, run "docker swarm leave" and join again';

/**
 * Like `readJson`, for a file that cannot be rebuilt: errors end with the remedy. `check` throws for wrong content.
 */
export async function readMembershipFile<T>(
  path: string,
  check: (content: T) => void,
): Promise<T | undefined> {
  const content = (await readJson(path).catch((cause: unknown) => {
    const isNewer = (cause as Error).cause instanceof NewerFormat;
    throw isNewer ? cause : new Error(`${messageOf(cause)}. ${MEMBERSHIP_REMEDY}`, { cause });
  })) as T | undefined;
  try {
    if (content !== undefined) check(content);
    return content;
  } catch (cause) {
    throw new Error(`${path} can't be read: ${messageOf(cause)}. ${MEMBERSHIP_REMEDY}`, { cause });
  }
}

class NewerFormat extends Error {}

/**
 * Reads a JSON file; undefined if it does not exist. Throws, naming the file, if it is invalid or has a newer format.
 */
export async function readJson(path: string): Promise<unknown> {
  try {
    return contentOf(JSON.parse(await readFile(path, 'utf8')));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw new Error(`${path} can't be read: ${messageOf(error).replace(/\p{C}+/gu, '?')}`, { cause: error });
  }
}

function contentOf(file: unknown): unknown {
  // The first format had the content without a version.
  if (typeof file !== 'object' || file === null || !('format' in file)) return file;
  const { format, content } = file as { format: unknown; content?: unknown };
  if (format === FORMAT) return content;
  throw new NewerFormat(
    `it has format ${format}, and this Shoal reads format ${FORMAT}: run the version that wrote it`,
  );
}

/** Replaces a file atomically: after a crash it has either the old or the new content. */
export async function writeJson(path: string, content: unknown): Promise<void> {
  await replaceFile(path, JSON.stringify({ format: FORMAT, content }));
}
