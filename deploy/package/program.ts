import { cpSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join, relative } from 'node:path';
import { type Architecture, architectureOf, fetchPackage, run } from './architecture.ts';
import { compileProgram } from './compile.ts';

/** Matches the npm packages that are built for one architecture: Node and native modules. */
const OF_PROCESSOR = /-linux-(x64|arm64)$/;
/**
 * What only development needs: types, source maps, pages, tests, settings of tools, and the headers and manual of Node.
 * Native modules for musl are left out, because the Node of the package uses glibc.
 */
const LEFT_OUT =
  /\.(map|html|d\.[cm]?ts)$|\/\.\w[^/]*$|\/(tests?|docs|examples?|benchmarks?)$|\/musl_\w+$|\/node-linux-\w+\/(include|share|CHANGELOG\.md)$/;

/** Writes the program to `target` with the packages that it needs on this processor, its own Node among them. */
export function writeProgram(repo: string, target: string, architecture: Architecture): void {
  compileProgram(repo, target);
  for (const path of productionPackages(repo)) {
    const wanted = path.replace(OF_PROCESSOR, `-linux-${architecture.npm}`);
    if (architecture.npm !== architectureOf().npm && wanted !== path) {
      fetchPackage(repo, wanted, join(target, wanted));
      removeUnneeded(join(target, wanted));
    } else copyPackage(repo, path, target);
  }
  run('find', target, '-name', '*.js', '-exec', 'chmod', 'a-x', '{}', '+');
  const node = join(target, 'node_modules', `node-linux-${architecture.npm}`, 'bin/node');
  // Saves 18 MB. `strip` only knows the processor of this machine.
  if (architecture.npm === architectureOf().npm) run('strip', node);
}

/** Paths of the packages that the program needs, relative to the repository. */
function productionPackages(repo: string): string[] {
  const listed = run('npm', '--prefix', repo, 'ls', '--omit=dev', '--all', '--parseable');
  return listed
    .split('\n')
    .map((path) => relative(repo, path))
    .filter(
      (path) =>
        path.startsWith('node_modules/') && !/^node_modules\/(@biomejs\/|raft-ts$|@types\/)/.test(path),
    );
}

/** Copies a package without its nested node_modules: productionPackages() lists those separately. */
function copyPackage(repo: string, path: string, target: string): void {
  const source = join(repo, path);
  const inner = join(source, 'node_modules');
  const isNeeded = (file: string): boolean =>
    !file.startsWith(inner) && !LEFT_OUT.test(file) && !isCommand(file);
  cpSync(source, join(target, path), { recursive: true, filter: isNeeded });
}

/** Whether a file is a command-line script of a package. Shoal only imports modules, so it needs no such scripts. */
function isCommand(file: string): boolean {
  return /\.([cm]?js|sh)$/.test(file) && readFileSync(file, 'utf8').startsWith('#!');
}

function removeUnneeded(folder: string): void {
  for (const entry of readdirSync(folder).map((name) => join(folder, name)))
    if (LEFT_OUT.test(entry)) rmSync(entry, { recursive: true });
}
