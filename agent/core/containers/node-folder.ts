import { chmodSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeFolder } from '../engine.ts';
import { bindMount } from '../oci/mounts.ts';
import type { OciMount } from '../oci/types.ts';

/** Returns the path of a container's `NodeFolder`. It outlives the daemon, but not the container's process. */
export function nodeFolderIn(bundle: string): string {
  return join(bundle, 'node');
}

/** Creates and fills the folder, and returns its mount. */
export function maybeAddNodeFolder(bundle: string, wanted: NodeFolder | undefined): OciMount[] {
  if (wanted === undefined) return [];
  const folder = nodeFolderIn(bundle);
  mkdirSync(folder);
  chmodSync(folder, 0o755);
  wanted.fill(folder);
  return [bindMount(folder, wanted.destination, ['bind', 'ro', 'nosuid', 'nodev', 'noexec', 'rprivate'])];
}
