/* The first `ip netns add` after boot makes /run/netns a mount point, and no command of `ip` undoes that. */
import { existsSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { NAMESPACES, runIgnoringErrors } from './lan.ts';

/** The file exists if a local cluster has caused the mount. No cluster has this name. */
function markerIn(runRoot: string): string {
  return join(runRoot, 'netns-mount');
}

/** Call before `ip netns add`. `runRoot` must be a directory that a reboot deletes, as it does the mount. */
export async function noteNamespaceMount(runRoot: string): Promise<void> {
  const { readMounts } = await import('#agent/core/linux/files/mounts.ts');
  if (readMounts().some(({ target }) => target === NAMESPACES)) return;
  await mkdir(runRoot, { recursive: true });
  await writeFile(markerIn(runRoot), '');
}

/** Removes the mount if a local cluster has caused it. The kernel refuses while it holds another program's namespace. */
export async function removeNamespaceMount(runRoot: string): Promise<void> {
  if (!existsSync(markerIn(runRoot))) return;
  await runIgnoringErrors(['umount', NAMESPACES]);
  await rm(markerIn(runRoot), { force: true });
}
