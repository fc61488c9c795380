/* Decides which tests need Linux or read pages, from the text of the modules that they load. */
import { posix } from 'node:path';
import type { SourceFile } from './files.ts';

const TYPE_IMPORT = /^(import|export) type [^;]*;/gm;
/** Also matches the paths of dynamic imports and of worker threads. */
const MODULE_PATH = /'((?:#|\.\.?\/)[^'\s]+\.(?:ts|mjs|json)|raft-ts)'/g;

/** Returns these paths, and those of the files that load one of them, also through other files. */
function withImporters(files: readonly SourceFile[], paths: readonly string[]): Set<string> {
  const imports = files.flatMap((file) => modulesOf(file).map((module) => ({ module, by: file.path })));
  const importers = Map.groupBy(imports, ({ module }) => module);
  const reached = new Set(paths);
  for (const path of reached) for (const { by } of importers.get(path) ?? []) reached.add(by);
  return reached;
}

/** A call of Linux's C library, or a test's own comment that begins `Needs Linux:`. */
const OF_LINUX = /^import koffi\b|^\/[/*] Needs Linux: /m;

/** Returns the paths of the files that work only on Linux, or may load one that does. */
export function linuxFiles(files: readonly SourceFile[]): Set<string> {
  const own = files.flatMap(({ path, text }) => (OF_LINUX.test(text) ? path : []));
  return withImporters(files, own);
}

/** Outside comments, the name of a page or of the manual's directory. */
const NAMES_PAGE = /^(?!\s*(\/[/*]|\*)).*(\.md['`]|['`/]docs['`/])/m;

/** Returns the paths of the tests and their modules that may read a page. The product only names or copies pages. */
export function pageReaders(files: readonly SourceFile[]): Set<string> {
  const own = files.flatMap(({ path, text }) =>
    /(^|\/)test\//.test(path) && NAMES_PAGE.test(text) ? path : [],
  );
  return withImporters(files, own);
}

/** Imports of types do not count: the compiler checks them. */
function modulesOf({ path, text }: SourceFile): string[] {
  return [...text.replace(TYPE_IMPORT, '').matchAll(MODULE_PATH)].map(([, specifier = '']) => {
    if (specifier === 'raft-ts') return 'manager/raft/src/index.ts';
    return specifier.startsWith('#') ? specifier.slice(1) : posix.join(posix.dirname(path), specifier);
  });
}
