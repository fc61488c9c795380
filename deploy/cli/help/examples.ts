import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';

export interface Example {
  readonly purpose: string;
  /** A line for a shell. */
  readonly line: string;
}

/** Pairs of lines: `# purpose`, then the example. They are data, so that only help pays for reading them. */
const FILE = join(import.meta.dirname, 'examples.txt');

export function allExamples(): Example[] {
  const pairs = readFileSync(FILE, 'utf8').matchAll(/^# (.+)\n(.+)$/gm);
  return [...pairs].map(([, purpose = '', line = '']) => ({ purpose, line }));
}

/** Returns the name of a command with its parents, such as `shoal swarm init`. */
export function fullName(command: Command): string {
  return command.parent === null ? command.name() : `${fullName(command.parent)} ${command.name()}`;
}

/** Returns the examples whose last call of `shoal` runs the command or one of its subcommands. */
export function examplesOf(command: Command): Example[] {
  const start = `${fullName(command)} `;
  return allExamples().filter(({ line }) => `${line} `.startsWith(start, line.lastIndexOf('shoal ')));
}

/** Returns examples as the lines of a shell script. */
export function exampleLines(examples: readonly Example[]): string[] {
  return examples.flatMap(({ purpose, line }) => [`# ${purpose}`, line]);
}
