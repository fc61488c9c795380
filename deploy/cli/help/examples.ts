import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';

interface Example {
  readonly purpose: string;
  /** A line for a shell. */
  readonly line: string;
}

/** Pairs of lines: `# purpose`, then the example. They are data, so that only help pays for reading them. */
const FILE = join(import.meta.dirname, 'examples.txt');
const GROUP_EXAMPLES_MAX = 3;

function allExamples(): Example[] {
  const pairs = readFileSync(FILE, 'utf8').matchAll(/^# (.+)\n(.+)$/gm);
  return [...pairs].map(([, purpose = '', line = '']) => ({ purpose, line }));
}

/** Returns the name of a command with its parents, such as `shoal swarm init`. */
export function fullName(command: Command): string {
  return command.parent === null ? command.name() : `${fullName(command.parent)} ${command.name()}`;
}

/** Returns the examples that run the command or one of its subcommands, at the start of the line or after a pipe. */
export function examplesOf(command: Command): Example[] {
  return allExamples().filter(({ line }) => `| ${line} `.includes(`| ${fullName(command)} `));
}

/** Returns the end of a command's help. A group shows the first example of its first few commands. */
export function examplesHelp(command: Command): string {
  const firsts = command.commands
    .slice(0, GROUP_EXAMPLES_MAX)
    .flatMap((each) => examplesOf(each).slice(0, 1));
  const lines = exampleLines(firsts.length > 0 ? firsts : examplesOf(command));
  return ['\nExamples:', ...lines].join('\n  ');
}

/** Returns examples as the lines of a shell script. */
export function exampleLines(examples: readonly Example[]): string[] {
  return examples.flatMap(({ purpose, line }) => [`# ${purpose}`, line]);
}
