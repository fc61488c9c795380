import { readFile } from 'node:fs/promises';
import { createRequire, stripTypeScriptTypes } from 'node:module';
import { dirname, join, relative } from 'node:path';

/** A JavaScript module as browsers get it. */
export interface BrowserModule {
  /** The URLs of the modules that it imports at once, not on demand. */
  readonly needs: readonly string[];
  /** Returns the source without types, and with URLs in its imports. */
  readonly text: () => string;
}

/** The beginning of the URLs of all files of a page. No route of the API has it. */
export const ASSETS = '/assets/';

const ROOT = join(import.meta.dirname, '../../..');
/** The ES module of each package that pages may import, relative to the file that `require` finds. */
const PACKAGES: Readonly<Record<string, string>> = {
  preact: 'preact.mjs',
  'preact/hooks': 'hooks.mjs',
  htm: 'htm.mjs',
  uplot: 'uPlot.esm.js',
  '@xterm/xterm': 'xterm.mjs',
  '@xterm/addon-fit': 'addon-fit.mjs',
  '@xterm/addon-unicode11': 'addon-unicode11.mjs',
};
/** Matches the imports that remain without types. The groups are the text before the specifier, and the specifier. */
export const IMPORT =
  /(^(?:import|export)(?! type )[\w\s,*]*(?:\{[^}]*\}\s*)?from\s*|(?<!typeof )\bimport\(\s*)['"]([^'"]+)['"]/gm;

/** Returns the path of a file of a package, given relative to the package's main file. */
export function packageFile(name: string, file: string): string {
  return join(dirname(createRequire(import.meta.url).resolve(name)), file);
}

/** Returns the URL of a module of this program. It is the same in a checkout and in a package, which has no types. */
export function moduleUrl(path: string): string {
  return `${ASSETS}${relative(ROOT, path).replace(/\.ts$/, '.js')}`;
}

/** Returns, by URL, the module at `entry` and all that it can import. No other file is ever sent to a browser. */
export async function modulesOf(entry: string): Promise<ReadonlyMap<string, BrowserModule>> {
  const modules = new Map<string, BrowserModule>();
  const paths = new Map([[moduleUrl(entry), entry]]);
  for (const [url, path] of paths) {
    const source = await readFile(path, 'utf8');
    const needs: string[] = [];
    for (const [, before = '', specifier = ''] of source.matchAll(IMPORT)) {
      const target = resolved(specifier, path);
      paths.set(target.url, target.path);
      if (!before.includes('(')) needs.push(target.url);
    }
    modules.set(url, { needs, text: () => forBrowsers(source, path) });
  }
  return modules;
}

function resolved(specifier: string, importer: string): { readonly url: string; readonly path: string } {
  if (/^[.#]/.test(specifier)) {
    const path = specifier.startsWith('#') ? join(ROOT, specifier.slice(1)) : join(importer, '..', specifier);
    return { url: moduleUrl(path), path };
  }
  const file = PACKAGES[specifier];
  if (file === undefined) throw new Error(`${importer} imports ${specifier}, which browsers cannot load`);
  return { url: `${ASSETS}packages/${specifier}.js`, path: packageFile(specifier, file) };
}

function forBrowsers(source: string, path: string): string {
  const plain = path.endsWith('.ts') ? stripTypeScriptTypes(source) : source;
  return plain
    .replace(IMPORT, (_, before: string, specifier: string) => `${before}"${resolved(specifier, path).url}"`)
    .replace(/^\/\/# sourceMappingURL=.*$/m, '');
}
