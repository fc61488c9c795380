import { stripVTControlCharacters, styleText } from 'node:util';
import { withContext } from './next-commands.ts';

type Style = Parameters<typeof styleText>[0];

/** Returns one line of text without escape sequences, control characters and marks that change the direction of writing. */
export function harmless(text: string): string {
  return stripVTControlCharacters(text)
    .replaceAll('\t', '  ')
    .replace(/[\r\n]+/g, ' ')
    .replace(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, '');
}

/** Prints the text of a command. Much of it comes from containers and files, so no control character passes. */
export class Terminal {
  readonly stream: NodeJS.WriteStream;

  constructor(stream: NodeJS.WriteStream) {
    this.stream = stream;
  }

  /** Whether lines can be redrawn. A terminal that a program has opened may have no size. */
  get isLive(): boolean {
    return this.stream.isTTY && this.stream.columns > 0 && process.env['TERM'] !== 'dumb';
  }

  print(lines: readonly string[], style?: Style): void {
    for (const line of lines.flatMap((text) => withContext(text).split('\n')))
      this.stream.write(`${this.styled(line, style)}\n`);
  }

  /** Returns a line with its style, if the stream shows colours. */
  styled(line: string, style?: Style): string {
    const text = harmless(line).trimEnd();
    return style === undefined ? text : styleText(style, text, { stream: this.stream });
  }
}

/** Returns the terminal for plans and progress. With --json, standard output has nothing but the JSON. */
export function outputFor({ json = false }: { readonly json?: boolean }): Terminal {
  return new Terminal(json ? process.stderr : process.stdout);
}

/** Returns a number with its noun: `1 task`, `2 tasks`. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

export function isAtTerminal(): boolean {
  return Boolean(process.stdin.isTTY && process.stdout.isTTY);
}
