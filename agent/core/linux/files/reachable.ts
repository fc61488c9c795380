import { constants, realpathSync, statSync } from 'node:fs';
import { dirname } from 'node:path';

/** Whether every user may enter this folder or execute this file, and enter all folders above it. */
export function isReachableByAll(path: string): boolean {
  const real = realpathSync(path);
  return (statSync(real).mode & constants.S_IXOTH) !== 0 && (real === '/' || isReachableByAll(dirname(real)));
}
