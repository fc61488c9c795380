import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { compiled, compiledManifest, FOLDERS } from '../node/client/compiled.ts';

/** What only development needs. */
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
  writeFileSync(join(target, 'package.json'), `${JSON.stringify(compiledManifest(repo), undefined, 2)}\n`);
}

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
