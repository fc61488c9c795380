import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import { findProgram } from '#proto/base/find-program.ts';

const PREFIX = join(import.meta.dirname, '../../../node_modules/.cache/storage-servers');
const COMPLETE = join(PREFIX, 'complete');

/** Installs SeaweedFS and OpenSSH from conda-forge, unless they are cached. */
export async function fetchStorageServers(): Promise<void> {
  if (existsSync(COMPLETE)) return;
  if (findProgram('micromamba') === undefined)
    throw new Error('the storage servers come from conda-forge: install micromamba, and put it into PATH');
  rmSync(PREFIX, { recursive: true, force: true });
  const options = ['--yes', '--quiet', '--override-channels', '--channel=conda-forge', `--prefix=${PREFIX}`];
  await runCommand(['micromamba', 'create', ...options, 'seaweedfs=4', 'openssh']);
  writeFileSync(COMPLETE, '');
}

export function storageProgram(name: 'weed' | 'sshd'): string {
  if (existsSync(COMPLETE)) return join(PREFIX, 'bin', name);
  throw new Error(`${name} is not installed: run "npm run test:release -- volumes" once`);
}
