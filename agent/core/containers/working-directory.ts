import { existsSync } from 'node:fs';
import { join, relative } from 'node:path';
import { pathInRoot } from '../linux/files/root-path.ts';
import type { ContainerSpec } from './record.ts';

/**
 * Returns the working directory for crun. crun creates a missing one, but unlike Docker not the target of a symbolic link, so it
 * gets that target. Below a mount, the links of `root` say nothing.
 */
export function workdirForRuntime(root: string, { config, mounts }: ContainerSpec): string {
  const given = config.WorkingDir || '/';
  if (mounts.some(({ destination }) => join(given, '/').startsWith(join(destination, '/')))) return given;
  try {
    const path = pathInRoot(root, given);
    return existsSync(path) ? given : `/${relative(root, path)}`;
  } catch {
    // crun reports a loop of links.
    return given;
  }
}
