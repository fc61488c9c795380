import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

const GIT_MS_MAX = 5_000;

/**
 * Returns the commit that a folder has checked out, with `-dirty` if tracked files in it have changed. Undefined without
 * Git, a repository or a commit.
 */
export async function gitCommitOf(folder: string): Promise<string | undefined> {
  const args = ['--no-optional-locks', 'status', '--porcelain=v2', '--branch', '--untracked-files=no', '.'];
  const { stdout } = await promisify(execFile)('git', args, { cwd: folder, timeout: GIT_MS_MAX }).catch(
    () => ({ stdout: '' }),
  );
  const commit = /^# branch\.oid ([0-9a-f]+)$/m.exec(stdout)?.[1];
  return commit !== undefined && /^[^#\n]/m.test(stdout) ? `${commit}-dirty` : commit;
}
