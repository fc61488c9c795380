import { execFile } from 'node:child_process';
import { existsSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { refused, ShoalError } from '#proto/base/errors.ts';
import { shellQuoted } from '#proto/base/shell.ts';
import { decodeFileName } from '#proto/image/tar-entry.ts';
import { GIT_LIMITS } from '../checkout/repository.ts';

/* Asks Git about a folder. The messages of errors continue a sentence that begins with the folder. */

/** The names are those of `Entry`. In `ignored` and `absent`, a folder stands for all in it. */
export interface GitFiles {
  readonly tracked: readonly string[];
  readonly ignored: readonly string[];
  /** Tracked, but not checked out: submodules, and what a sparse checkout leaves out. */
  readonly absent: readonly string[];
}

export const NO_GIT: GitFiles = { tracked: [], ignored: [], absent: [] };

const SUBMODULE_MODE = '160000';

/** Whether Git ignores the folder itself, and tracks nothing in it. False without Git or a repository. */
export async function isIgnored(folder: string): Promise<boolean> {
  // For `.`, Git would also apply the pattern `folder/*`.
  return await run(folder, ['check-ignore', `../${basename(realpathSync(folder))}`]).then(
    () => true,
    () => false,
  );
}

/** Returns what Git knows of a folder and the submodules in it. Throws if it has a repository that Git cannot read. */
export async function gitFilesOf(folder: string, prefix = ''): Promise<GitFiles> {
  const [ignored, index] = await Promise.all([ignoredIn(folder), indexOf(folder)]);
  const submodules = index.flatMap(({ name, mode }) => (mode === SUBMODULE_MODE ? name : []));
  const parts: GitFiles[] = [];
  for (const name of submodules) {
    const path = folder + decodeFileName(name);
    const isThere = existsSync(join(path, '.git'));
    parts.push(isThere ? await gitFilesOf(path, prefix + name) : { ...NO_GIT, absent: [prefix + name] });
  }
  const sparse = index.filter(({ tag }) => tag === 'S');
  return {
    tracked: [...index.map(({ name }) => prefix + name), ...parts.flatMap(({ tracked }) => tracked)],
    ignored: [...ignored.map((name) => prefix + name), ...parts.flatMap((part) => part.ignored)],
    absent: [...sparse.map(({ name }) => prefix + name), ...parts.flatMap(({ absent }) => absent)],
  };
}

async function indexOf(folder: string): Promise<Record<'tag' | 'mode' | 'name', string>[]> {
  const lines = (await git(folder, ['ls-files', '-z', '-t', '--stage'])).split('\0');
  return lines.flatMap((line) => {
    const [, tag = '', mode = '', path] = /^(\S) (\d+) [^\t]+\t(?!\.\.?\/)(.+)$/s.exec(line) ?? [];
    return path === undefined ? [] : { tag, mode, name: `/${path}` };
  });
}

/** Returns the names that the folder's own repository ignores. Throws as `gitFilesOf` does. */
export async function ignoredIn(folder: string): Promise<string[]> {
  const shown = ['--no-renames', '--ignored=matching', '--untracked-files=all', '--ignore-submodules'];
  const [prefix, status] = await Promise.all([
    git(folder, ['rev-parse', '--show-prefix']),
    git(folder, ['status', '--porcelain', '-z', ...shown, '.']),
  ]);
  // The paths start at the top of the repository, and may spell the folder's accents differently.
  const depth = prefix.split('/').length - 1;
  const nameIn = (path: string): string => ['', ...path.split('/').slice(depth)].join('/').replace(/\/$/, '');
  return status.split('\0').flatMap((line) => (line.startsWith('!! ') ? nameIn(line.slice(3)) : []));
}

interface Failure {
  readonly killed?: boolean;
  readonly code?: unknown;
  readonly stderr?: string;
}

/** Returns the empty text outside a repository. */
async function git(folder: string, args: readonly string[]): Promise<string> {
  try {
    return await run(folder, args);
  } catch (cause) {
    const { killed, code } = cause as Failure;
    if (killed || code === 'ERR_CHILD_PROCESS_STDIO_MAXBUFFER')
      throw new ShoalError('RESOURCE_EXHAUSTED', 'has more files than Git can list in a minute', { cause });
    const checkout = checkoutAround(realpathSync(folder));
    if (checkout === undefined) return '';
    throw refused(
      `is in the Git checkout ${checkout}, and only Git can tell the project's files from data, but ${failureText(checkout, cause as Failure)}`,
    );
  }
}

export function failureText(checkout: string, { code, stderr = '' }: Failure): string {
  if (code === 'ENOENT') return 'Git is not installed: install it';
  const reason = decodeFileName(stderr).trim().split('\n')[0] || `status ${code}`;
  const isForeign = [checkout, join(checkout, '.git')].some(
    (path) => statSync(path).uid !== process.getuid?.(),
  );
  const remedy = isForeign
    ? `deploy as the checkout's owner, or run "git config --global --add safe.directory ${shellQuoted(checkout)}"`
    : 'repair the checkout until "git status" works there';
  return `Git fails (${reason}): ${remedy}`;
}

/** Like Git, looks no further than the folder's file system. */
export function checkoutAround(folder: string): string | undefined {
  if (existsSync(join(folder, '.git'))) return folder;
  const parent = dirname(folder);
  return parent === folder || statSync(parent).dev !== statSync(folder).dev
    ? undefined
    : checkoutAround(parent);
}

async function run(cwd: string, args: readonly string[]): Promise<string> {
  const opts = { cwd, ...GIT_LIMITS };
  return (await promisify(execFile)('git', ['--no-optional-locks', ...args], opts)).stdout;
}
