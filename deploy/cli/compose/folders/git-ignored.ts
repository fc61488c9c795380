import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { ShoalError } from '#proto/base/errors.ts';

const GIT_MS_MAX = 60_000;
const OUTPUT_BYTES_MAX = 64 * 1024 * 1024;

/** Whether Git ignores the folder itself, and tracks nothing in it. False without Git or a repository. */
export async function isIgnored(folder: string): Promise<boolean> {
  return (await git(folder, ['check-ignore', '.'])) !== undefined;
}

/** Returns the paths below a folder that Git ignores, in latin1 form. A folder stands for all in it. */
export async function ignoredIn(folder: string): Promise<Set<string>> {
  const output = await git(folder, [
    'ls-files',
    '-z',
    '--others',
    '--ignored',
    '--exclude-standard',
    '--directory',
  ]);
  const paths = (output ?? '').split('\0').filter((path) => path !== '');
  return new Set(paths.map((path) => path.replace(/^\.\/|\/$/g, '')));
}

/** Returns undefined if Git is missing or says no. */
async function git(cwd: string, args: readonly string[]): Promise<string | undefined> {
  const opts = { cwd, timeout: GIT_MS_MAX, maxBuffer: OUTPUT_BYTES_MAX, encoding: 'latin1' } as const;
  try {
    return (await promisify(execFile)('git', ['--no-optional-locks', ...args], opts)).stdout;
  } catch (error) {
    const { killed, code } = error as { killed?: boolean; code?: unknown };
    if (!killed && code !== 'ERR_CHILD_PROCESS_STDIO_MAXBUFFER') return undefined;
    throw new ShoalError('RESOURCE_EXHAUSTED', 'has more files than Git can list in a minute', {
      cause: error,
    });
  }
}
