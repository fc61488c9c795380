/** Finds a Node that can run Shoal. Runs on Node 20 too. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { providePackages, readLock } from '../node/client/locked.mjs';

const REPO = join(fileURLToPath(import.meta.url), '../../..');

/** Returns the path of the lock file's Node, if needed fetched into `work`; undefined if there is none for this system. */
export function lockedNode(work) {
  const path = `node_modules/node-${process.platform}-${process.arch}`;
  const locked = readLock(REPO)[path];
  if (locked === undefined) return undefined;
  console.error(
    `Node ${process.versions.node} is too old for Shoal, which gets its own Node ${locked.version}.`,
  );
  const node = join(providePackages(REPO, { [path]: locked }, work).get(path), 'bin/node');
  const { status, stderr } = spawnSync(node, ['--version'], { encoding: 'utf8' });
  if (status === 0) return node;
  // Without glibc, nothing starts. Without another library, the loader names it.
  if (stderr)
    throw new Error(
      `Shoal's own Node needs glibc and libatomic (apt install libatomic1). Nothing was installed.\n${stderr.trim()}`,
    );
  return undefined;
}
