/* Debian archives for `docker import` in the tests of test/release/data. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { debianArchive } from '../debian/root-folder.ts';
import { BANK_PACKAGES } from './banks.ts';

export const EXAMPLES = join(import.meta.dirname, '../../../deploy/examples');

export const banksArchive = (): Promise<string> => debianArchive(BANK_PACKAGES);
export const sshdArchive = (): Promise<string> => debianArchive(['openssh-server']);

/** Has the release and the packages that the first two lines of the example's Dockerfile name. */
export function exampleArchive(folder: string): Promise<string> {
  const [from = '', install = ''] = readFileSync(join(EXAMPLES, folder, 'Dockerfile'), 'utf8').split('\n');
  const packages = install.split('--no-install-recommends ')[1]?.split(' ') ?? [];
  return debianArchive(packages, from.includes('debian:13') ? 'trixie' : 'bookworm');
}

/** Fills the cache, so that the tests need no network. */
export async function fetchDataArchives(): Promise<void> {
  await banksArchive();
  await sshdArchive();
  for (const folder of ['patroni', 'sentinel']) await exampleArchive(folder);
}
