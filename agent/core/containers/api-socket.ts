import { chmodSync, existsSync, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { SOCKET_LINK } from '#proto/types/access/task-socket.ts';
import type { MemoryInputs } from '../engine.ts';
import { pathInRoot } from '../linux/files/root-path.ts';
import { bindMount } from '../oci/mounts.ts';
import type { OciMount } from '../oci/types.ts';

/*
 * The API socket of a task's container. The container gets the socket's folder and a link into it, because a mount of the
 * socket itself would not lead to the new socket of a restarted daemon.
 */

export const SOCKET_NAME = 'docker.sock';
const FOLDER_IN_CONTAINER = '/run/shoal-api';

export function socketFolderIn(bundle: string): string {
  return join(bundle, 'api');
}

/** Lets `serveSocket` create the socket, and returns its mount. The root file system is mounted, and no process uses it yet. */
export async function maybeAddSocket(bundle: string, { serveSocket }: MemoryInputs): Promise<OciMount[]> {
  if (serveSocket === undefined) return [];
  const folder = socketFolderIn(bundle);
  makeOpenFolder(folder);
  await serveSocket(folder);
  const parent = pathInRoot(join(bundle, 'rootfs'), dirname(SOCKET_LINK));
  const link = join(parent, basename(SOCKET_LINK));
  makeOpenFolder(parent);
  rmSync(link, { force: true });
  symlinkSync(join(FOLDER_IN_CONTAINER, SOCKET_NAME), link);
  return [bindMount(folder, FOLDER_IN_CONTAINER, ['bind', 'ro', 'nosuid', 'nodev', 'noexec', 'rprivate'])];
}

/** Creates a folder and its parents so that all users can enter them, whatever the daemon's umask. */
function makeOpenFolder(path: string): void {
  if (existsSync(path)) return;
  makeOpenFolder(dirname(path));
  mkdirSync(path);
  chmodSync(path, 0o755);
}
