/* Checks the build cache with generated changes: `npm run build-changes -- --help`. */
import { Command } from 'commander';
import { checkChanges, type OracleOpts } from './cache-oracle.ts';

const opts = new Command('npm run build-changes --')
  .option('--first-seed <number>', 'seed of the first build', Number, 1)
  .option('--changes <number>', 'changes to check', Number, 100)
  .option('--changes-per-seed <number>', 'changes of each build', Number, 8)
  .option('--daemons <number>', 'daemons that build at the same time', Number, 3)
  .option('--shrunk-max <number>', 'findings to shrink', Number, 0)
  .parse()
  .opts<{ [Name in keyof OracleOpts]: number }>();

const { changes, built, cached, findings } = await checkChanges(opts, console.log);
console.log(`${changes} changes, ${built} built, ${cached} with cached steps, ${findings} findings`);
process.exitCode = Math.min(findings, 1);
