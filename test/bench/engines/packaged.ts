import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { clientOf, removeLocalCluster, startLocalCluster } from '#deploy/local/cluster.ts';
import type { LocalNode } from '#deploy/local/daemon.ts';
import { architectureOf } from '#deploy/package/architecture.ts';
import { writeProgram } from '#deploy/package/program.ts';
import { imageRoot, importImage } from './image.ts';

const REPO = join(import.meta.dirname, '../../..');

export interface PackagedManager {
  readonly node: LocalNode;
  /** The program, as the Debian package has it. */
  readonly folder: string;
}

/** Starts a cluster of one node from the packaged program, with the image. It ends with `stack`. */
export async function startPackaged(name: string, stack: AsyncDisposableStack): Promise<PackagedManager> {
  const folder = join(stack.use(mkdtempDisposableSync(join(tmpdir(), 'shoal-packaged-'))).path, 'program');
  writeProgram(REPO, folder, architectureOf());
  await removeLocalCluster(name);
  stack.defer(() => removeLocalCluster(name));
  const program = join(folder, 'deploy/bin/shoald');
  const node = (await startLocalCluster({ name, managers: 1, workers: 0, program })).nodes[0] as LocalNode;
  await importImage(clientOf(node), await imageRoot());
  return { node, folder };
}
