/** `npm run package -- [KIND] [--arch amd64|arm64]`: makes a package in `dist/`. */

import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { messageOf } from '#proto/base/errors.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import { architectureOf } from './architecture.ts';

const REPO = join(import.meta.dirname, '..', '..');
const DIST = join(REPO, 'dist');

// Archives and images take the modes of files from the disk.
process.umask(0o022);

try {
  const { positionals, values } = parseArgs({
    allowPositionals: true,
    options: { arch: { type: 'string' }, 'fast-in': { type: 'string' } },
  });
  const made = await make(positionals[0] ?? 'deb', values.arch, values['fast-in']);
  console.log(relative(process.cwd(), made));
} catch (error) {
  console.error(`npm run package: ${messageOf(error)}`);
  process.exitCode = 1;
}

/** Returns the path of the package. `fastIn` is a folder for a Debian package that is made in a fraction of the time. */
async function make(kind: string, arch: string | undefined, fastIn: string | undefined): Promise<string> {
  const opts = { architecture: architectureOf(arch) };
  if (kind === 'deb')
    return (await import('./deb.ts')).buildDeb(REPO, fastIn ?? DIST, {
      ...opts,
      ...(fastIn && { compression: 'zstd' }),
    });
  if (kind === 'archive' || kind === 'images') installDebianPrograms(kind);
  if (kind === 'archive') return (await import('./archive/archive.ts')).buildArchive(REPO, DIST, opts);
  if (kind === 'images') return (await import('./image/image.ts')).packImages(REPO, DIST, opts.architecture);
  if (kind === 'client') return await writeClient();
  throw new Error(`unknown kind ${kind}: expected deb, archive, images or client`);
}

function installDebianPrograms(kind: string): void {
  if (spawnSync(join(REPO, 'deploy/setup'), ['--package'], { stdio: 'inherit' }).status !== 0)
    throw new Error(
      `"${kind}" needs Debian's programs on this machine; "deb" and "client" can be made on any system`,
    );
}

async function writeClient(): Promise<string> {
  const { clientArchive } = await import('../node/client/archive.ts');
  const path = join(DIST, `shoal-client-${SHOAL_VERSION}.tgz`);
  mkdirSync(DIST, { recursive: true });
  writeFileSync(path, await clientArchive());
  return path;
}
