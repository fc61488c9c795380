/** `npm run package -- [KIND] [--arch amd64|arm64]`: makes a package in `dist/`. */
import { join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { messageOf } from '#proto/base/errors.ts';
import { architectureOf } from './architecture.ts';

const REPO = join(import.meta.dirname, '..', '..');
const DIST = join(REPO, 'dist');

try {
  const { positionals, values } = parseArgs({
    allowPositionals: true,
    options: { arch: { type: 'string' } },
  });
  const made = await make(positionals[0] ?? 'deb', values.arch);
  console.log(relative(process.cwd(), made));
} catch (error) {
  console.error(`npm run package: ${messageOf(error)}`);
  process.exitCode = 1;
}

/** Returns the path of the package. */
async function make(kind: string, arch: string | undefined): Promise<string> {
  const opts = { architecture: architectureOf(arch) };
  if (kind === 'deb') return (await import('./deb.ts')).buildDeb(REPO, DIST, opts);
  if (kind === 'archive') return (await import('./archive/archive.ts')).buildArchive(REPO, DIST, opts);
  if (kind === 'images') return (await import('./image/image.ts')).packImages(REPO, DIST, opts.architecture);
  throw new Error(`unknown kind ${kind}: expected deb, archive or images`);
}
