import { expandWords } from './shell-words.ts';

/** A heredoc: `<<NAME` followed by lines of text, up to a line that contains only NAME. */
export interface Heredoc {
  readonly name: string;
  /** True for `<<-`, which removes tabs at the start of each line. */
  readonly chomp: boolean;
  /** True if the name was not quoted. Variables in the content are then expanded. */
  readonly expand: boolean;
  readonly content: string;
}

interface HeredocStart extends Omit<Heredoc, 'content'> {
  /** True for `<< NAME`, which may also be a shift in an arithmetic expression of the shell. */
  readonly isSpaced: boolean;
}

/** Instructions that support heredocs. */
export const HEREDOC_KEYWORDS: readonly string[] = ['add', 'copy', 'run'];

const MARK = /^\d*<<(-?)(\s*)([^<]+)$/s;
/** The escape directive does not apply to heredocs. */
const AS_WRITTEN = { escape: '\\', keepUnset: true } as const;

/** Parses the start of a heredoc, such as `<<EOF`. Undefined if the text is not one. */
export function heredocOf(text: string): HeredocStart | undefined {
  const [, dash, blanks, rest = ''] = MARK.exec(text) ?? [];
  const [name, ...more] = wordsOf(rest, {});
  if (name === undefined || more.length > 0) return undefined;
  const quoted = wordsOf(rest, { rawQuotes: true });
  return { name, chomp: dash === '-', expand: quoted[0] === name, isSpaced: blanks !== '' };
}

/** Returns the heredocs that start in a line, in order. */
export function heredocsOf(line: string): HeredocStart[] {
  if (!line.includes('<<')) return [];
  const words = wordsOf(line, { rawQuotes: true, rawEscapes: true });
  return words.flatMap(
    (word, at) => heredocOf(/^\d*<<$/.test(word) ? `${word} ${words[at + 1] ?? ''}` : word) ?? [],
  );
}

/** Splits a text into words; none if its syntax is invalid. The shell reports that error when it runs the text. */
function wordsOf(text: string, opts: { readonly rawQuotes?: true; readonly rawEscapes?: true }): string[] {
  try {
    return expandWords(text, new Map(), { ...AS_WRITTEN, ...opts });
  } catch {
    return [];
  }
}

/** Returns the content of a heredoc; for `<<-` without leading tabs. */
export function contentOf(heredoc: Heredoc): string {
  return heredoc.chomp ? heredoc.content.replace(/(^|\n)\t+/g, '$1') : heredoc.content;
}

/** Returns a line followed by its heredocs, as they were written. */
export function withHeredocs(line: string, heredocs: readonly Heredoc[]): string {
  return [line, ...heredocs.map(({ content, name }) => content + name)].join('\n');
}
