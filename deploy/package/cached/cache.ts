import { createHash, hash, randomUUID } from 'node:crypto';
import { readdirSync, readFileSync, renameSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Files } from '../tree.ts';

/*
 * A folder of files named KEY-CHECKSUM.deb. A file gets its name when it is complete, and is checked before each use, so
 * several clients may share the folder without a lock.
 */

const KEPT_COUNT = 4;
/** For this long after its last use, another client may still be uploading a file. */
const IN_USE_MS = 6 * 3_600_000;

/** The program contains its lock file and the code that packs it, so nothing else decides the package. */
export function keyOf(program: Files, architecture: string): string {
  const sum = createHash('sha256');
  for (const [path, content] of program) sum.update(`${path}\0${content.length}\0`).update(content);
  return `${architecture}-${sum.digest('hex').slice(0, 32)}`;
}

/** Returns the path of the package with this key, which is made if the folder has no intact one. */
export async function cachedPackage(
  folder: string,
  key: string,
  make: () => Promise<Buffer>,
  nowMs: number,
): Promise<string> {
  const found = readdirSync(folder).find(
    (name) => name.startsWith(`${key}-`) && name === nameOf(key, readFileSync(join(folder, name))),
  );
  const path = join(folder, found ?? store(folder, key, await make()));
  utimesSync(path, nowMs / 1_000, nowMs / 1_000);
  forgetUnused(folder, nowMs);
  return path;
}

function nameOf(key: string, content: Buffer): string {
  return `${key}-${hash('sha256', content)}.deb`;
}

function store(folder: string, key: string, content: Buffer): string {
  const [part, name] = [join(folder, `${randomUUID()}.part`), nameOf(key, content)];
  try {
    writeFileSync(part, content, { mode: 0o644 });
    renameSync(part, join(folder, name));
    return name;
  } finally {
    rmSync(part, { force: true });
  }
}

function forgetUnused(folder: string, nowMs: number): void {
  const files = readdirSync(folder)
    .map((name) => join(folder, name))
    .map((path) => ({ path, usedMs: statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? nowMs }))
    .sort((a, b) => b.usedMs - a.usedMs);
  for (const { path, usedMs } of files.slice(KEPT_COUNT))
    if (nowMs - usedMs > IN_USE_MS) rmSync(path, { force: true });
}
