import { existsSync, mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/run.ts';
import { findProgram } from '#deploy/node/find-program.ts';

const FOLDER = join(import.meta.dirname, '../../../../node_modules/.peers/compose');

let installed: Promise<string> | undefined;

/**
 * Returns a folder for DOCKER_CONFIG whose Compose is conda-forge's, and installs that at the first call. Debian's has
 * no hooks, and replaces the dependents of each container that it replaces.
 */
export function newestComposeConfig(): Promise<string> {
  installed ??= install();
  return installed;
}

async function install(): Promise<string> {
  const plugin = join(FOLDER, 'cli-plugins/docker-compose');
  if (existsSync(plugin)) return FOLDER;
  if (findProgram('micromamba') === undefined)
    throw new Error('the newest Compose comes from conda-forge: install micromamba, and put it into PATH');
  const prefix = join(FOLDER, 'environment');
  const channel = ['--override-channels', '--channel', 'conda-forge'];
  await runCommand(['micromamba', 'create', '--yes', '--quiet', '--prefix', prefix, ...channel, 'docker-compose']);
  mkdirSync(join(FOLDER, 'cli-plugins'), { recursive: true });
  symlinkSync('../environment/bin/docker-compose', plugin);
  return FOLDER;
}
