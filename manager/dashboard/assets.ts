import { readFile } from 'node:fs/promises';
import { createRequire, stripTypeScriptTypes } from 'node:module';
import { join } from 'node:path';

/** A file of the dashboard as sent to the browser. */
export interface Asset {
  readonly type: string;
  readonly body: string;
}

const PAGE = join(import.meta.dirname, 'page');
const TYPES = {
  html: 'text/html; charset=utf-8',
  css: 'text/css',
  js: 'text/javascript',
  svg: 'image/svg+xml',
};

/** URLs of the packages that the page imports. */
const VENDORED: Readonly<Record<string, string>> = {
  preact: '/vendor/preact.js',
  'preact/hooks': '/vendor/hooks.js',
  htm: '/vendor/htm.js',
};

/** Returns the URL paths of the page's files, each with a function that reads the file at its first call. */
export function pageAssets(): [path: `/${string}`, load: () => Promise<Asset>][] {
  return Object.entries(LOADERS).map(([path, load]) => {
    let asset: Promise<Asset> | undefined;
    return [path as `/${string}`, () => (asset ??= load())];
  });
}

const LOADERS: Readonly<Record<string, () => Promise<Asset>>> = {
  '/': () => page('index.html', TYPES.html),
  '/style.css': () => page('style.css', TYPES.css),
  '/icon.svg': () => page('icon.svg', TYPES.svg),
  '/app.js': () => script(join(PAGE, 'app.ts')),
  '/vendor/preact.js': () => script(packageFile('preact')),
  '/vendor/hooks.js': () => script(packageFile('preact/hooks')),
  '/vendor/htm.js': () => script(packageFile('htm').replace(/\.js$/, '.mjs')),
};

function packageFile(name: string): string {
  return createRequire(import.meta.url).resolve(name);
}

async function page(name: string, type: string): Promise<Asset> {
  return { type, body: await readFile(join(PAGE, name), 'utf8') };
}

/** Converts a module for the browser: removes types and replaces package names by their URLs. */
async function script(path: string): Promise<Asset> {
  const source = await readFile(path, 'utf8');
  const plain = path.endsWith('.ts') ? stripTypeScriptTypes(source) : source;
  const body = plain.replace(/(from\s*|import\s*)"([^"./][^"]*)"|(from\s+)'([^'./][^']*)'/g, renamed);
  return { type: TYPES.js, body };
}

function renamed(
  all: string,
  before?: string,
  double?: string,
  beforeSingle?: string,
  single?: string,
): string {
  const target = VENDORED[double ?? single ?? ''];
  return target === undefined ? all : `${before ?? beforeSingle}"${target}"`;
}
