import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';

/* The files of a package, in memory: no owner, mode or time of this machine gets into it. */

export type Content = Buffer | { readonly linkTo: string };
/** The keys are relative paths. Folders are implied. */
export type Tree = ReadonlyMap<string, Content>;
export type Files = ReadonlyMap<string, Buffer>;

export const FOLDER_MODE = 0o755;

export function below<T>(folder: string, tree: Iterable<readonly [string, T]>): [string, T][] {
  return [...tree].map(([path, content]) => [`${folder}/${path}`, content]);
}

export function fileIn(files: Files, path: string): Buffer {
  const content = files.get(path);
  if (content === undefined) throw new Error(`this copy of Shoal lacks ${path}: install it again`);
  return content;
}

export function gzipped(content: string | Buffer): Buffer {
  const packed = gzipSync(content, { level: 9 });
  // This byte names the system that has compressed; 3 is Unix.
  packed[9] = 3;
  return packed;
}

export function modeOf(path: string, content: Buffer): number {
  return path.endsWith('/bin/node') || isScript(content) ? 0o755 : 0o644;
}

export function isScript(content: Buffer): boolean {
  return content.toString('latin1', 0, 2) === '#!';
}

/** Returns the folders, `.` among them, each before those in it. */
export function foldersOf(tree: Tree): string[] {
  const folders = new Set<string>();
  for (const path of tree.keys())
    for (let folder = dirname(path); folder !== '.'; folder = dirname(folder)) folders.add(folder);
  return ['.', ...[...folders].sort()];
}

export function writeTree(target: string, tree: Tree): void {
  for (const folder of foldersOf(tree)) {
    mkdirSync(join(target, folder), { recursive: true });
    chmodSync(join(target, folder), FOLDER_MODE);
  }
  for (const [path, content] of tree) {
    const file = join(target, path);
    if ('linkTo' in content) symlinkSync(content.linkTo, file);
    else {
      writeFileSync(file, content);
      chmodSync(file, modeOf(path, content));
    }
  }
}
