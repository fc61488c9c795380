import { execFileSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { stopDaemon } from '#deploy/local/daemon.ts';
import type { E2eCluster } from './e2e-cluster.ts';

/** Moves the data root of a node to a small file system of its own. */
export async function withSmallDisk(
  cluster: E2eCluster,
  name: string,
  size = '200m',
): Promise<AsyncDisposable> {
  const [node, saved] = [cluster.node(name), join(cluster.folder, name)];
  await cluster.stop(name);
  cpSync(node.dataRoot, saved, { recursive: true });
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${size}`, 'tmpfs', node.dataRoot]);
  cpSync(saved, node.dataRoot, { recursive: true });
  await cluster.start(name);
  return {
    [Symbol.asyncDispose]: () =>
      stopDaemon(node).finally(() => execFileSync('umount', ['--lazy', node.dataRoot])),
  };
}
