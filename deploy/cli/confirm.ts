import { createInterface } from 'node:readline/promises';
import { refused } from '#proto/base/errors.ts';

/** Asks the user for confirmation. Without a terminal `--yes` is required. */
export async function askToConfirm(question: string, yes: boolean): Promise<boolean> {
  if (yes) return true;
  if (!process.stdin.isTTY)
    throw refused('a confirmation is needed, but there is no terminal: use --yes to continue without it');
  return (await askLine(`${question} Type "yes" to continue: `)).toLowerCase() === 'yes';
}

/** Returns the line that the user types at the terminal. */
export async function askLine(prompt: string): Promise<string> {
  const terminal = createInterface({ input: process.stdin, output: process.stdout });
  try {
    return (await terminal.question(prompt)).trim();
  } finally {
    terminal.close();
  }
}
