import { chmodSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { SOCKET_LINKS } from '#proto/types/access/task-socket.ts';
import type { CoreModules } from '../core-modules.ts';
import type { MemoryInputs } from '../engine.ts';
import { bindMount } from '../oci/mounts.ts';
import type { OciMount } from '../oci/types.ts';

/*
 * The API socket of a task's container. The container gets the socket's folder and links into it, because a mount of the
 * socket itself would not lead to the new socket of a restarted daemon.
 */

export const SOCKET_NAME = 'docker.sock';
const FOLDER_IN_CONTAINER = '/run/shoal-api';

interface Modules extends Pick<CoreModules, 'runtime'> {
  readonly rootfs: Pick<CoreModules['rootfs'], 'setLinks'>;
}

export function socketFolderIn(bundle: string): string {
  return join(bundle, 'api');
}

/** Lets `serveSocket` create the socket, and returns its mount. Call it before the root file system is mounted. */
export async function maybeAddSocket(
  containerId: string,
  { serveSocket }: MemoryInputs,
  { runtime, rootfs }: Modules,
): Promise<OciMount[]> {
  if (serveSocket === undefined) return [];
  const folder = socketFolderIn(runtime.bundle(containerId));
  mkdirSync(folder);
  chmodSync(folder, 0o755);
  await serveSocket(folder);
  rootfs.setLinks(containerId, SOCKET_LINKS, join(FOLDER_IN_CONTAINER, SOCKET_NAME));
  return [bindMount(folder, FOLDER_IN_CONTAINER, ['bind', 'ro', 'nosuid', 'nodev', 'noexec', 'rprivate'])];
}
