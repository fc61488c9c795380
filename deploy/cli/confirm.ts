import { createInterface } from 'node:readline/promises';
import { refused } from '#proto/base/errors.ts';

/** Asks the user for confirmation. Without a terminal `--yes` is required. */
export async function askToConfirm(question: string, yes: boolean): Promise<boolean> {
  if (yes) return true;
  if (!process.stdin.isTTY)
    throw refused('a confirmation is needed, but there is no terminal: use --yes to continue without it');
  const terminal = createInterface({ input: process.stdin, output: process.stdout });
  try {
    return (await terminal.question(`${question} Type "yes" to continue: `)).trim().toLowerCase() === 'yes';
  } finally {
    terminal.close();
  }
}
