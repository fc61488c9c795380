import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { Command } from 'commander';

const LAUNCHER = join(import.meta.dirname, '../bin/shoal.mjs');

/** The launcher carries the installation out, because a fresh clone has neither commander nor perhaps Node 26. */
export function installCommand(): Command {
  return new Command('install')
    .option('--prefix <directory>', 'the command becomes bin/shoal in this directory (default: ~/.local)')
    .action(({ prefix }: { readonly prefix?: string }) => {
      const args = [LAUNCHER, 'install', ...(prefix === undefined ? [] : ['--prefix', prefix])];
      process.exitCode = spawnSync(process.execPath, args, { stdio: 'inherit' }).status ?? 1;
    });
}
