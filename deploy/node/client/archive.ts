import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { EMPTY_FILE_ENTRY, headerOf, paddingOf, TAR_END } from '#proto/image/tar-writer.ts';
import { IMPORT } from '../console/modules.ts';
import { compiledManifest, RAFT } from './compiled.ts';
import { LOCK_COPY } from './locked.mjs';
import { DOCUMENT, programTexts, SERVER_FILES } from './program-files.ts';

/* Makes the npm package of the client from the files of this program, in a checkout or on a server. */

const ROOT = join(import.meta.dirname, '../../..');
const LAUNCHER = 'deploy/bin/shoal.mjs';
const ENTRIES = [LAUNCHER, 'deploy/cli/help/examples.txt', 'deploy/package/cached/main.js', LOCK_COPY];
/** Modules of the commands that call `requireServer`. */
const LEFT_OUT =
  /^(agent|deploy\/local)\/|\/(doctor\/(facts|checks|ingress|protection|volumes)|raft-dump|import-docker\/(plan|carry-out))\.js$/;
const REQUIRE = /createRequire\(import\.meta\.url\)\('([^']+)'\)/g;
const OF_PACKAGE = /(\.([cm]?js|json)|\/(licen[cs]e|copying|notice|copyright)[^/]*)$/i;

type Files = Map<string, Uint8Array>;

/** Returns the gzipped archive. It contains all its dependencies, so npm fetches nothing. */
export async function clientArchive(): Promise<Buffer> {
  const files: Files = new Map();
  const dependencies: Record<string, string> = {};
  const program = await readProgram();
  for (const name of addModules(files, program)) dependencies[name] = await addPackage(files, name, ROOT, '');
  for (const [path, text] of program) if (DOCUMENT.test(path)) files.set(path, Buffer.from(text));
  const others = [...program].filter(([path]) => !files.has(path));
  files.set(SERVER_FILES, await promisify(gzip)(JSON.stringify(others)));
  const manifest = {
    ...compiledManifest(ROOT),
    bin: { shoal: LAUNCHER },
    engines: { node: '>=26' },
    dependencies,
    bundleDependencies: Object.keys(dependencies),
  };
  files.set('package.json', Buffer.from(JSON.stringify(manifest, undefined, 2)));
  const blocks = [...files].flatMap(([path, content]) => {
    const mode = path === LAUNCHER ? 0o755 : 0o644;
    const header = headerOf({ ...EMPTY_FILE_ENTRY, name: `package/${path}`, size: content.length, mode });
    return [header, content, paddingOf(content.length)];
  });
  return await promisify(gzip)(Buffer.concat([...blocks, TAR_END]));
}

async function readProgram(): Promise<ReadonlyMap<string, string>> {
  const program = new Map<string, string>();
  for (const [path, text] of programTexts(ROOT)) {
    program.set(path, text);
    // A manager goes on with its other work.
    await setImmediate();
  }
  return program;
}

/** Adds the modules that the client can load, and returns the names of the packages that they import. */
function addModules(files: Files, program: ReadonlyMap<string, string>): Set<string> {
  const paths = new Set(ENTRIES);
  const packages = new Set<string>();
  for (const path of paths) {
    const text = program.get(path);
    if (text === undefined) throw new Error(`the client imports ${path}, which is no file of the program`);
    files.set(path, Buffer.from(text));
    for (const specifier of importsOf(text)) {
      const target = ownPath(specifier, path);
      if (target === undefined) packages.add(/^(@[^/]+\/)?[^/]+/.exec(specifier)?.[0] ?? specifier);
      else if (!LEFT_OUT.test(target)) paths.add(target);
    }
  }
  return packages;
}

function importsOf(text: string): string[] {
  return [...text.matchAll(IMPORT), ...text.matchAll(REQUIRE)]
    .map((match) => match.at(-1) ?? '')
    .filter((specifier) => !specifier.startsWith('node:'));
}

function ownPath(specifier: string, importer: string): string | undefined {
  if (specifier === '#raft') return RAFT;
  if (specifier.startsWith('#')) return specifier.slice(1);
  return specifier.startsWith('.') ? join(importer, '..', specifier) : undefined;
}

/** Adds a package that the folder `user` imports, with its dependencies. `place` is that folder in the archive. Returns its version. */
async function addPackage(files: Files, name: string, user: string, place: string): Promise<string> {
  const folder = packageFolder(name, user);
  const target = join(folder.startsWith(`${user}/`) ? place : '', 'node_modules', name);
  const { version, dependencies = {} } = JSON.parse(await readFile(join(folder, 'package.json'), 'utf8')) as {
    readonly version: string;
    readonly dependencies?: object;
  };
  if (files.has(join(target, 'package.json'))) return version;
  for (const entry of await readdir(folder, { recursive: true, withFileTypes: true })) {
    const path = relative(folder, join(entry.parentPath, entry.name));
    if (entry.isFile() && OF_PACKAGE.test(`/${path}`) && !path.startsWith('node_modules/'))
      files.set(join(target, path), await readFile(join(folder, path)));
  }
  for (const inner of Object.keys(dependencies))
    if (!inner.startsWith('@types/')) await addPackage(files, inner, folder, target);
  return version;
}

function packageFolder(name: string, from: string): string {
  const folder = join(from, 'node_modules', name);
  return existsSync(folder) || from === dirname(from) ? folder : packageFolder(name, dirname(from));
}
