#!/usr/bin/env node
/** Starts the client that npm has installed, on any system. Must parse on Node 20. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const [major, minor] = process.versions.node.split('.').map(Number);
/** Starts the Node that the whole package brings on Linux. */
const SCRIPT = fileURLToPath(new URL('shoal', import.meta.url));

if (process.platform === 'linux' && existsSync(SCRIPT)) {
  process.execve?.(SCRIPT, [SCRIPT, ...process.argv.slice(2)], process.env);
  process.exitCode = spawnSync(SCRIPT, process.argv.slice(2), { stdio: 'inherit' }).status ?? 1;
} else if (major > 24 || (major === 24 && minor >= 12)) {
  process.removeAllListeners('warning');
  await import('./plain-modules.mjs');
  await import('./shoal.ts');
} else {
  console.error(`shoal: needs Node 24.12 or later, found ${process.version}: install a newer Node`);
  process.exitCode = 1;
}
