/** Finds a Node that can run Shoal. Runs on Node 20 too. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { providePackages, readLock } from '../node/client/locked.mjs';

const REPO = join(fileURLToPath(import.meta.url), '../../..');

/** Returns the path of the lock file's Node, if needed fetched into `work`; undefined if it does not run on this system. */
export function lockedNode(work) {
  const path = `node_modules/node-${process.platform}-${process.arch}`;
  const locked = readLock(REPO)[path];
  if (locked === undefined) return undefined;
  console.error(
    `Node ${process.versions.node} is too old for Shoal, which gets its own Node ${locked.version}.`,
  );
  const node = join(providePackages(REPO, { [path]: locked }, work).get(path), 'bin/node');
  return spawnSync(node, ['--version']).status === 0 ? node : undefined;
}
