import { mkdtempDisposableSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { INSTALLED, lockText, OF_PROCESSOR, providePackages, readLock } from '../node/client/locked.mjs';
import { compileProgram } from '../node/client/program-files.ts';
import type { Architecture } from './architecture.ts';
import { type Files, isScript, writeTree } from './tree.ts';

/**
 * What only development needs: types, source maps, pages, tests, settings of tools, and the headers and manual of Node.
 * Native modules for musl are left out, because the Node of the package uses glibc.
 */
const LEFT_OUT =
  /\.(map|html|d\.[cm]?ts)$|\/\.\w[^/]*$|\/(tests?|docs|examples?|benchmarks?)$|\/musl_\w+$|\/node-linux-\w+\/(include|share|CHANGELOG\.md)$/;

/** Writes the program to `target` with the packages of `readModules`. */
export function writeProgram(repo: string, target: string, architecture: Architecture | undefined): void {
  rmSync(target, { recursive: true, force: true });
  writeTree(target, new Map([...compileProgram(repo), ...readModules(repo, architecture)]));
}

/** Returns the npm packages of the program; with an architecture, also Node and the native modules for Linux on it. */
export function readModules(repo: string, architecture: Architecture | undefined): Files {
  const fits = (path: string): boolean =>
    !OF_PROCESSOR.test(path) || OF_PROCESSOR.exec(path)?.[1] === architecture?.npm;
  const lock = Object.fromEntries(Object.entries(readLock(repo)).filter(([path]) => fits(path)));
  using work = mkdtempDisposableSync(join(tmpdir(), 'shoal-npm-'));
  const files = [...providePackages(repo, lock, work.path)].flatMap(([path, folder]) =>
    readPackage(folder, path),
  );
  // With this record, the installed program makes packages of its own modules, without npm.
  return new Map([...files, [INSTALLED, Buffer.from(lockText(lock))]]);
}

/** Leaves out nested node_modules, which the lock file lists separately, and command-line scripts. */
function readPackage(folder: string, place: string): [string, Buffer][] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry): [string, Buffer][] => {
    const [source, path] = [join(folder, entry.name), `${place}/${entry.name}`];
    if (entry.name === 'node_modules' || LEFT_OUT.test(path)) return [];
    if (entry.isDirectory()) return readPackage(source, path);
    const content = readFileSync(source);
    return isScript(content) ? [] : [[path, content]];
  });
}
