/** `npm run release [-- --if-changed]`: makes all files of a release in `dist/release/`. */
import { join, relative } from 'node:path';
import { Command } from 'commander';
import { messageOf } from '#proto/base/errors.ts';
import { REPO } from '../../node/module-cache.mjs';
import { isCurrent, makeRelease } from './release.ts';

const FOLDER = join(REPO, 'dist/release');

const { ifChanged } = new Command('npm run release --')
  .description('Make all files of a release in dist/release.')
  .option('--if-changed', 'keep the files if they are up to date')
  .parse()
  .opts<{ ifChanged?: true }>();

// Archives take the modes of files from the disk.
process.umask(0o022);

try {
  if (!(ifChanged && isCurrent(REPO, FOLDER))) await makeRelease(REPO, FOLDER);
  console.log(`The release is in ${relative(process.cwd(), FOLDER)}, with its checksums in SHA256SUMS.`);
} catch (error) {
  console.error(`npm run release: ${messageOf(error)}`);
  process.exitCode = 1;
}
