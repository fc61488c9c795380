import { Command } from 'commander';

/** The launchers start the same installation by themselves, because commander is missing in a fresh clone. */
export function installCommand(): Command {
  return new Command('install')
    .option('--prefix <folder>', 'the command becomes bin/shoal in this folder (default: ~/.local)')
    .action(async ({ prefix }: { readonly prefix?: string }) => {
      await (await import('../package/install/install.ts')).install(prefix);
    });
}
