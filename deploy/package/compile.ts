import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { dirname, join } from 'node:path';

/** The folders of the program, without what only development needs. */
const FOLDERS = ['agent', 'deploy', 'manager', 'proto', 'scheduler'];
const LEFT_OUT =
  /^(manager\/raft\/(test|testing|examples)|deploy\/(package|demo|examples)|deploy\/(check\.ts|setup)$|proto\/generate\.ts)/;
const KINDS = /\.(ts|mjs|js|sh|css|html|svg|txt)$|^proto\/gen\/|^deploy\/bin\/shoald?$/;

/**
 * Writes the program as plain JavaScript to `target`, in the same folders, so that an installed program needs no cache of
 * modules without types. Imports of `raft-ts` refer to the copy in `manager/raft`.
 */
export function compileProgram(repo: string, target: string): void {
  rmSync(target, { recursive: true, force: true });
  for (const path of programFiles(repo)) {
    const file = join(target, path.replace(/\.ts$/, '.js'));
    mkdirSync(dirname(file), { recursive: true });
    if (isText(path)) writeFileSync(file, compiled(path, readFileSync(join(repo, path), 'utf8')));
    else copyFileSync(join(repo, path), file);
    if (/^deploy\/bin\/shoald?$/.test(path)) chmodSync(file, 0o755);
  }
  const { name, version, license } = JSON.parse(readFileSync(join(repo, 'package.json'), 'utf8')) as Manifest;
  const imports = Object.fromEntries(FOLDERS.map((folder) => [`#${folder}/*`, `./${folder}/*`]));
  const manifest = { name, version, license, type: 'module', imports: { ...imports, '#raft': RAFT } };
  writeFileSync(join(target, 'package.json'), `${JSON.stringify(manifest, undefined, 2)}\n`);
}

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly license: string;
}

const RAFT = './manager/raft/src/index.js';

/** Paths of the program's files relative to the repository, in order. */
export function programFiles(repo: string): string[] {
  return FOLDERS.flatMap((folder) =>
    readdirSync(join(repo, folder), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name).slice(repo.length + 1)),
  )
    .filter((path) => KINDS.test(path) && !path.endsWith('.d.ts') && !LEFT_OUT.test(path))
    .sort();
}

function isText(path: string): boolean {
  return path.endsWith('.ts') || path.startsWith('deploy/bin/');
}

/** Strips types and changes `.ts` to `.js` in imports and file names. Line numbers stay the same. */
function compiled(path: string, source: string): string {
  const plain = path.endsWith('.ts') ? stripTypeScriptTypes(source) : source;
  return plain.replace(/([\w-])\.ts(['"]|" "\$@)/g, '$1.js$2').replace(/(from\s+)'raft-ts'/g, "$1'#raft'");
}
