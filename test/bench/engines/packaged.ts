import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { clientOf, type LocalCluster, removeLocalCluster, startLocalCluster } from '#deploy/local/cluster.ts';
import type { LocalNode } from '#deploy/local/daemon.ts';
import { architectureOf } from '#deploy/package/architecture.ts';
import { writeProgram } from '#deploy/package/program.ts';
import { imageRoot, importImage } from './image.ts';

const REPO = join(import.meta.dirname, '../../..');

export interface PackagedManager {
  readonly cluster: LocalCluster;
  readonly node: LocalNode;
  /** The program, as the Debian package has it. */
  readonly folder: string;
}

/** Starts a cluster from the packaged program, with the image on its one manager. It ends with `stack`. */
export async function startPackaged(
  name: string,
  stack: AsyncDisposableStack,
  workers = 0,
): Promise<PackagedManager> {
  const folder = join(stack.use(mkdtempDisposableSync(join(tmpdir(), 'shoal-packaged-'))).path, 'program');
  writeProgram(REPO, folder, architectureOf());
  await removeLocalCluster(name);
  stack.defer(() => removeLocalCluster(name));
  const program = join(folder, 'deploy/bin/shoald');
  const cluster = await startLocalCluster({ name, managers: 1, workers, program });
  const node = cluster.nodes[0] as LocalNode;
  await importImage(clientOf(node), await imageRoot());
  return { cluster, node, folder };
}
