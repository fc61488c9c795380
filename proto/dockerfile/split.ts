import { maybeParseJson } from '../base/json.ts';

/*
 * Splits the arguments of an instruction into words, before variables are expanded.
 */

/** The flags at the start of an instruction's arguments, and the text after them. */
export interface FlagsAndRest {
  readonly flags: string[];
  readonly rest: string;
}

const BLANKS = /[\t\v\f\r ]+/;

/** Splits a text at its first blanks. */
export function splitFirst(text: string): [first: string, rest: string | undefined] {
  const match = BLANKS.exec(text);
  return match ? [text.slice(0, match.index), text.slice(match.index + match[0].length)] : [text, undefined];
}

export function splitAtBlanks(text: string): string[] {
  return text === '' ? [] : text.split(BLANKS);
}

/**
 * Reads flags such as `--name=value` from the start of a line and removes quotes and escapes in them. `--` ends the
 * flags.
 */
export function takeFlags(line: string, escapeChar: string): FlagsAndRest {
  const flags: string[] = [];
  let rest = line;
  for (;;) {
    rest = rest.replace(/^\s+/, '');
    if (!rest.startsWith('--')) return { flags, rest };
    const { word, length } = firstWord(rest, escapeChar);
    rest = rest.slice(length);
    if (word === '--') return { flags, rest };
    flags.push(word);
  }
}

function firstWord(text: string, escapeChar: string): { word: string; length: number } {
  let word = '';
  let quote = '';
  let at = 0;
  for (; at < text.length; at++) {
    let char = text[at] as string;
    if (quote === '' && /\s/.test(char)) break;
    if (quote === '' && (char === "'" || char === '"')) quote = char;
    else if (char === quote) quote = '';
    else {
      if (char === escapeChar) {
        at += 1;
        char = text[at] ?? '';
      }
      word += char;
    }
  }
  return { word, length: at };
}

/** Splits a text at blanks that are neither quoted nor escaped. The words keep their quotes and escapes. */
export function splitWords(text: string, escapeChar: string): string[] {
  const chars = [...text];
  const words: string[] = [];
  let word = '';
  let quote = '';
  for (let at = 0; at < chars.length; at++) {
    const char = chars[at] as string;
    if (quote === '' && /\s/.test(char)) {
      if (word !== '') words.push(word);
      word = '';
      continue;
    }
    if (char === escapeChar && quote !== "'") {
      // An escape character at the end of the text has no effect.
      if (at === chars.length - 1) continue;
      at += 1;
      word += char + (chars[at] as string);
      continue;
    }
    if (quote === '' && (char === "'" || char === '"')) quote = char;
    else if (char === quote) quote = '';
    word += char;
  }
  if (word !== '') words.push(word);
  return words;
}

/**
 * Parses a JSON array of strings; undefined if the text is not a JSON array. Throws an Error if an item is not a
 * string.
 */
export function parseJsonWords(text: string): string[] | undefined {
  if (!text.trimStart().startsWith('[')) return undefined;
  const parsed = maybeParseJson(text);
  if (!Array.isArray(parsed)) return undefined;
  if (!parsed.every((item) => typeof item === 'string')) {
    throw new Error('when using JSON array syntax, arrays must be comprised of strings only');
  }
  return parsed as string[];
}

/** Splits a line of comma-separated values. A field in double quotes may contain commas, and `""` for a quote. */
export function splitCsv(text: string): string[] {
  const field = /(?:"((?:[^"]|"")*)"|([^",]*))(,|$)/y;
  const fields: string[] = [];
  for (;;) {
    const [, quoted, plain = '', separator] = field.exec(text) ?? [];
    if (separator === undefined) throw new Error(`misplaced quote in ${text}`);
    fields.push(quoted?.replaceAll('""', '"') ?? plain);
    if (separator === '') return fields;
  }
}
