/* What the commands of this folder share. Each function may end the process, after it has said why. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { REPO } from './files.ts';

/** Returns which of these flags the command line has, and its other words. */
export function readArguments<Name extends string>(
  ...names: readonly Name[]
): { flags: Record<Name, boolean>; words: string[] } {
  const given = process.argv.slice(2);
  const known = names.map((name) => `--${name}`);
  const unknown = given.find((word) => word.startsWith('-') && !known.includes(word));
  if (unknown !== undefined) refuse(`unknown option ${unknown}: expected ${known.join(', ')}`);
  const flags = Object.fromEntries(names.map((name) => [name, given.includes(`--${name}`)]));
  return { flags: flags as Record<Name, boolean>, words: given.filter((word) => !known.includes(word)) };
}

export function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

export function setUp(option: '--test' | '--release'): void {
  const { status } = spawnSync(join(REPO, 'deploy/setup'), [option], { stdio: 'inherit' });
  if (status !== 0) process.exit(1);
}
