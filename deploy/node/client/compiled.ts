import { readFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { join } from 'node:path';
import { CACHES, cacheName, END, readCached } from '../module-cache.mjs';

/* The program as plain JavaScript, as packages contain it. */

export const FOLDERS = ['agent', 'deploy', 'manager', 'proto', 'scheduler'];
export const RAFT = 'manager/raft/src/index.js';

/** Strips types and changes `.ts` to `.js` in imports and file names. Line numbers stay the same. */
export function compiled(path: string, source: string): string {
  const plain = /\.ts$/.test(path) ? withoutTypes(source) : source;
  return plain.replace(/([\w-])\.ts(['"]|" "\$@)/g, '$1.js$2').replace(/(from\s+)'raft-ts'/g, "$1'#raft'");
}

function withoutTypes(source: string): string {
  const cached = readCached(join(CACHES[0] as string, cacheName(source)));
  return cached?.slice(0, -END.length) ?? stripTypeScriptTypes(source);
}

/** Returns the content of package.json, without dependencies. */
export function compiledManifest(repo: string): object {
  const { name, version, license } = JSON.parse(readFileSync(join(repo, 'package.json'), 'utf8')) as Record<
    string,
    string
  >;
  const imports = Object.fromEntries(FOLDERS.map((folder) => [`#${folder}/*`, `./${folder}/*`]));
  return { name, version, license, type: 'module', imports: { ...imports, '#raft': `./${RAFT}` } };
}
