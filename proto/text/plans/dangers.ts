import type { StackDanger } from '../../api/stacks.ts';

/** Returns what a request must still accept, each once. */
export function unacceptedOf(dangers: readonly StackDanger[]): string[] {
  return [...new Set(dangers.flatMap(({ Accept }) => Accept ?? []))];
}

export function unacceptedText(stack: string, dangers: readonly StackDanger[]): string {
  const options = unacceptedOf(dangers).map((each) => `--accept ${each}`);
  return `Nothing of ${stack} was changed, because of a danger. If you mean it, repeat the command with ${options.join(' ')}`;
}
