import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/run.ts';
import { findProgram } from '#deploy/node/find-program.ts';

/** Installs conda-forge's newest docker, Compose and buildx in an empty folder. Returns the variables with which tests use them. */
export async function installNewestClients(folder: string): Promise<Record<string, string>> {
  if (findProgram('micromamba') === undefined)
    throw new Error('the newest clients come from conda-forge: install micromamba, and put it into PATH');
  const prefix = join(folder, 'environment');
  const channel = ['--override-channels', '--channel', 'conda-forge'];
  const packages = ['docker-cli', 'docker-compose', 'docker-buildx'];
  await runCommand(['micromamba', 'create', '--yes', '--quiet', '--prefix', prefix, ...channel, ...packages]);
  const plugins = join(folder, 'cli-plugins');
  mkdirSync(plugins);
  for (const name of packages.slice(1)) symlinkSync(join(prefix, 'bin', name), join(plugins, name));
  for (const line of (await runCommand(['micromamba', 'list', '--prefix', prefix])).split('\n'))
    if (line.includes('docker-')) console.log(line.trim().split(/ +/).slice(0, 2).join(' '));
  return {
    PATH: `${join(prefix, 'bin')}:${process.env.PATH}`,
    DOCKER_CONFIG: folder,
    SHOAL_TEST_PLUGINS: plugins,
  };
}
