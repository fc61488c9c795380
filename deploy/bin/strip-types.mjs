/**
 * Writes every module of this checkout without its types into the first cache folder that can be written, and exits. Lines
 * and columns stay the same, so that stack traces are right. Several may run at the same time.
 */
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { join } from 'node:path';
import { CACHES, cacheName, END, REPO, readCached } from '../node/module-cache.mjs';

const FOLDERS = ['agent', 'deploy', 'manager', 'proto', 'scheduler'];
/** Files that belong to no module of this checkout are deleted after this time. */
const UNUSED_MS_MAX = 7 * 24 * 3_600_000;

fill(openCache());

function openCache() {
  for (const folder of CACHES) {
    try {
      mkdirSync(folder, { recursive: true, mode: 0o700 });
      writeFileSync(join(folder, `.${process.pid}`), '');
      unlinkSync(join(folder, `.${process.pid}`));
      return folder;
    } catch {
      // Try the next folder.
    }
  }
  process.exit(1);
}

function fill(folder) {
  const there = new Set(readdirSync(folder));
  const wanted = new Set();
  for (const file of modules()) {
    const source = readFileSync(file, 'utf8');
    const name = cacheName(source);
    wanted.add(name);
    if (readCached(join(folder, name)) === undefined) maybeStrip(source, join(folder, name));
  }
  for (const name of there) if (!wanted.has(name)) maybeForget(join(folder, name));
}

/** Skips a module with a syntax error: Node reports the error when it loads the module. */
function maybeStrip(source, path) {
  const whole = `${path}.${process.pid}`;
  try {
    writeFileSync(whole, stripTypeScriptTypes(source) + END);
    renameSync(whole, path);
  } catch {
    rmSync(whole, { force: true });
  }
}

function modules() {
  return FOLDERS.flatMap((folder) =>
    readdirSync(join(REPO, folder), { recursive: true })
      .filter((name) => name.endsWith('.ts') && !name.endsWith('.d.ts'))
      .map((name) => join(REPO, folder, name)),
  );
}

function maybeForget(path) {
  try {
    if (Date.now() - statSync(path).mtimeMs > UNUSED_MS_MAX) unlinkSync(path);
  } catch {
    // Another process has deleted it.
  }
}
