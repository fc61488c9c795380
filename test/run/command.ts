/* What the commands of this folder share. Each function may end the process, after it has said why. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { type ParseArgsOptionsConfig, parseArgs } from 'node:util';
import { messageOf } from '#proto/base/errors.ts';
import { REPO } from './files.ts';

export const FLAG = { type: 'boolean', default: false } as const;

/** Returns the values of these options on the command line, and its other words. */
export function readArguments<const Options extends ParseArgsOptionsConfig>(options: Options) {
  try {
    const { values, positionals } = parseArgs({ options, allowPositionals: true });
    return { flags: values, words: positionals };
  } catch (error) {
    const known = Object.keys(options).map((name) => `--${name}`);
    return refuse(`${messageOf(error)}\nThe options are ${known.join(', ')}.`);
  }
}

export function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

export function setUp(option: '--test' | '--release'): void {
  const { status } = spawnSync(join(REPO, 'deploy/setup'), [option], { stdio: 'inherit' });
  if (status !== 0) process.exit(1);
}
