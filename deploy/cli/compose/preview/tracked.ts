import { spawnSync } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { refused } from '#proto/base/errors.ts';
import { memoize } from '#proto/base/memoize.ts';
import { decodeFileName, nameOf, pathOf } from '#proto/image/tar-entry.ts';
import { comparableName, withParents } from '#proto/types/volumes/folders.ts';
import { isWithin } from '#proto/types/volumes/host-folders.ts';
import type { FileFilter } from '../checkout/checkout.ts';
import { GIT_LIMITS } from '../checkout/repository.ts';
import { checkoutAround, failureText } from '../folders/git.ts';

/**
 * Returns a filter for the files that Git tracks, and the folders that have some. In the repository around `directory`, only that
 * one and its submodules count: an ignored clone is as private as an ignored file. The filter throws if Git fails.
 */
export function trackedFilter(directory: string): FileFilter {
  // Compose reports a directory that is missing.
  const own = existsSync(directory) ? checkoutAround(realpathSync.native(directory)) : undefined;
  const namesIn = memoize(new Map<string, ReadonlySet<string>>(), trackedNamesIn);
  return (path, stats) => {
    const isLink = stats.isSymbolicLink();
    // A link that is followed counts as its target.
    const real = isLink ? join(realOf(dirname(path)), basename(path)) : realOf(path);
    const folder = decodeFileName(stats.isDirectory() ? real : dirname(real));
    const top = own !== undefined && isWithin(folder, own) ? own : checkoutAround(folder);
    return (
      top !== undefined && namesIn(top).has(comparableName(real.slice(nameOf(top).replace(/\/$/, '').length)))
    );
  };
}

function realOf(path: string): string {
  return realpathSync.native(pathOf(path), 'latin1');
}

function trackedNamesIn(top: string): Set<string> {
  const args = ['ls-files', '-z', '--recurse-submodules'];
  const { status, stdout, stderr, error } = spawnSync('git', args, { cwd: top, ...GIT_LIMITS });
  if (status !== 0) {
    const code = (error as NodeJS.ErrnoException | undefined)?.code ?? status;
    throw refused(
      `a preview gets only the files that Git tracks in ${top}, but ${failureText(top, { code, stderr })}`,
    );
  }
  const files = stdout.split('\0').filter(Boolean);
  return new Set(files.flatMap((file) => withParents(comparableName(`/${file}`))));
}
