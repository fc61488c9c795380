#!/usr/bin/env node
/** Starts the client that npm has installed, on any system. Must run on old versions of Node. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const isRecent = Number.parseInt(process.versions.node, 10) >= 26;
const args = process.argv.slice(2);
const isInstall = args[0] === 'install';
/** Starts the Node that the whole package brings on Linux. */
const SCRIPT = fileURLToPath(new URL('shoal', import.meta.url));
const TOO_OLD = `needs Node 26 or later, found ${process.version}`;
const GET_NODE = `install a newer Node${process.platform === 'darwin' ? ', as with "brew install node"' : ''} (https://nodejs.org/en/download)`;

if (!isInstall && process.platform === 'linux' && existsSync(SCRIPT)) {
  process.execve?.(SCRIPT, [SCRIPT, ...args], process.env);
  run(SCRIPT, args);
} else if (isRecent) {
  process.removeAllListeners('warning');
  await import('./plain-modules.mjs');
  // The installation needs no npm package, so that it works in a fresh clone.
  await (isInstall ? import('../package/install/main.ts') : import('./shoal.ts'));
} else if (isInstall) {
  await installWithLockedNode().catch((error) => fail(error.message));
} else {
  fail(
    `${TOO_OLD}: ${process.platform === 'linux' ? 'run "shoal install", which fetches it, or ' : ''}${GET_NODE}`,
  );
}

async function installWithLockedNode() {
  const { lockedNode } = await import('./get-node.mjs');
  // Programs may be forbidden to run in /tmp.
  const cache = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'shoal');
  mkdirSync(cache, { recursive: true });
  const work = mkdtempSync(join(cache, 'node-'));
  // The signal also ends the program that runs, and then the folder is removed.
  process.on('SIGINT', () => undefined);
  try {
    const node = lockedNode(work);
    if (node === undefined)
      fail(`${TOO_OLD}, and has none for this system: ${GET_NODE}. Nothing was installed`);
    else run(node, [fileURLToPath(import.meta.url), ...args]);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

function run(program, words) {
  process.exitCode = spawnSync(program, words, { stdio: 'inherit' }).status ?? 1;
}

function fail(text) {
  console.error(`shoal: ${text}`);
  process.exitCode = 1;
}
