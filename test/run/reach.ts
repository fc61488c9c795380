/* Decides which tests a change can affect, from the text of the files. */
import { posix } from 'node:path';
import type { SourceFile } from './files.ts';

const TYPE_IMPORT = /^(import|export) type [^;]*;/gm;
/** Also matches the paths of dynamic imports and of worker threads. */
const MODULE_PATH = /'((?:#|\.\.?\/)[^'\s]+\.(?:ts|mjs|json)|raft-ts)'/g;
const CODE = /\.(ts|mjs)$/;

/** Returns the files that are changed, or load a changed module, or name a changed file that is no module; also through others. */
export function reachedFiles(files: readonly SourceFile[], changed: readonly string[]): SourceFile[] {
  const imports = files.flatMap((file) => modulesOf(file).map((module) => ({ module, by: file.path })));
  const importers = Map.groupBy(imports, ({ module }) => module);
  const names = changed.filter((path) => !CODE.test(path)).flatMap(namesOf);
  const readers = files.filter(
    ({ path, text }) => /(^|\/)test\//.test(path) && names.some((name) => text.includes(name)),
  );
  const reached = new Set([...changed, ...readers.map(({ path }) => path)]);
  for (const path of reached) for (const { by } of importers.get(path) ?? []) reached.add(by);
  return files.filter(({ path }) => reached.has(path));
}

/** A call of Linux's C library, or a test's own comment that begins `Needs Linux:`. */
const OF_LINUX = /^import koffi\b|^\/[/*] Needs Linux: /m;

/** Returns the paths of the files that work only on Linux, or may load one that does. */
export function linuxFiles(files: readonly SourceFile[]): Set<string> {
  const own = files.flatMap(({ path, text }) => (OF_LINUX.test(text) ? path : []));
  return new Set(reachedFiles(files, own).map(({ path }) => path));
}

/** Outside comments, the name of a page or of the manual's directory. */
const NAMES_PAGE = /^(?!\s*(\/[/*]|\*)).*(\.md['`]|['`/]docs['`/])/m;

/** Returns the paths of the tests and their modules that may read a page. The product only names or copies pages. */
export function pageReaders(files: readonly SourceFile[]): Set<string> {
  const own = files.flatMap(({ path, text }) =>
    /(^|\/)test\//.test(path) && NAMES_PAGE.test(text) ? path : [],
  );
  return new Set(reachedFiles(files, own).map(({ path }) => path));
}

/** Imports of types do not count: the compiler checks them. */
function modulesOf({ path, text }: SourceFile): string[] {
  return [...text.replace(TYPE_IMPORT, '').matchAll(MODULE_PATH)].map(([, specifier = '']) => {
    if (specifier === 'raft-ts') return 'manager/raft/src/index.ts';
    return specifier.startsWith('#') ? specifier.slice(1) : posix.join(posix.dirname(path), specifier);
  });
}

/** Returns the texts by which a test would name a page or a sample: its own name, or that of the folder that the test lists. */
function namesOf(path: string): string[] {
  const folder = /^(?:test\/)?(docs|data\/[^/]+)\//.exec(path)?.[1];
  return [posix.basename(path), ...(folder === undefined ? [] : [folder])];
}
