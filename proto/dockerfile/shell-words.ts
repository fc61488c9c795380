import { withoutMatch, withReplacement } from './shell-patterns.ts';

/*
 * Expands words in a Dockerfile with shell-like rules: quotes, escapes, `$name`, and `${name…}` with the POSIX
 * modifiers `:-` `:+` `:?` `-` `+` `?` `#` `##` `%` `%%` and the bash modifiers `/` `//`.
 */

export interface ExpandOpts {
  /** The escape character: a backslash, unless the Dockerfile has an `escape` directive. */
  readonly escape: string;
  /** Keep quotes in the result. They still protect the text between them. */
  readonly rawQuotes?: boolean;
  /** Quotes are ordinary characters, as in a heredoc. */
  readonly plainQuotes?: boolean;
  /** Keep escape characters in the result. They still protect the next character. */
  readonly rawEscapes?: boolean;
  /** Keep references to variables that are not set. */
  readonly keepUnset?: boolean;
}

export type Environment = ReadonlyMap<string, string>;

/** Expands a text to one word. Throws an Error that describes invalid syntax. */
export function expandWord(text: string, env: Environment, opts: ExpandOpts): string {
  return run(text, env, opts).text;
}

/** Expands a text to any number of words. Unquoted values are split at blanks. */
export function expandWords(text: string, env: Environment, opts: ExpandOpts): string[] {
  return run(text, env, opts).words;
}

function run(text: string, env: Environment, opts: ExpandOpts): ReturnType<Expansion['run']> {
  try {
    return new Expansion(text, env, opts).run(undefined);
  } catch (error) {
    const message = `failed to process ${JSON.stringify(text)}: ${(error as Error).message}`;
    throw new Error(message, { cause: error });
  }
}

/** Collects the words of an expansion. An unquoted blank ends a word. */
class Words {
  readonly #done: string[] = [];
  #word = '';
  #inWord = false;

  plain(text: string): void {
    for (const char of text) {
      if (!isBlank(char)) this.quoted(char);
      else if (this.#inWord) this.#end();
    }
  }

  quoted(text: string): void {
    this.#word += text;
    this.#inWord = true;
  }

  #end(): void {
    if (this.#word !== '') this.#done.push(this.#word);
    this.#word = '';
    this.#inWord = false;
  }

  all(): string[] {
    this.#end();
    return this.#done;
  }
}

class Expansion {
  readonly #chars: readonly string[];
  readonly #env: Environment;
  readonly #opts: ExpandOpts;
  #at = 0;
  #rawEscapes: boolean;

  constructor(text: string, env: Environment, opts: ExpandOpts) {
    this.#chars = [...text];
    this.#env = env;
    this.#opts = opts;
    this.#rawEscapes = opts.rawEscapes ?? false;
  }

  #peek(): string | undefined {
    return this.#chars[this.#at];
  }

  #next(): string | undefined {
    return this.#chars[this.#at++];
  }

  /** Expands the text up to `stop`, which is consumed, or up to the end if `stop` is undefined. */
  run(stop: string | undefined): { text: string; words: string[] } {
    const words = new Words();
    let text = '';
    for (let char = this.#peek(); char !== undefined; char = this.#peek()) {
      if (char === stop) {
        this.#next();
        return { text, words: words.all() };
      }
      const quote = !this.#opts.plainQuotes && (char === "'" || char === '"');
      const part = quote ? this.#quoted(char) : char === '$' ? this.#dollar() : this.#char();
      text += typeof part === 'string' ? part : part.text;
      if (quote) words.quoted(part as string);
      else if (typeof part === 'string') words.plain(part);
      else words.quoted(part.text);
    }
    if (stop !== undefined) throw new Error(`unexpected end of statement while looking for matching ${stop}`);
    return { text, words: words.all() };
  }

  /** Reads one character, or an escape and the character that it protects. */
  #char(): string | { text: string } {
    const rawEscapes = this.#rawEscapes;
    const char = this.#next() as string;
    if (char !== this.#opts.escape) return char;
    const protectedChar = this.#next();
    if (protectedChar === undefined) return rawEscapes ? { text: char } : '';
    return { text: (rawEscapes ? char : '') + protectedChar };
  }

  #quoted(quote: string): string {
    this.#next();
    const mark = this.#opts.rawQuotes ? quote : '';
    const inner = quote === "'" ? this.#single() : this.#double();
    return mark + inner + mark;
  }

  /** Reads up to the next single quote. Nothing can be escaped between single quotes. */
  #single(): string {
    let text = '';
    for (let char = this.#next(); char !== "'"; char = this.#next()) {
      if (char === undefined)
        throw new Error('unexpected end of statement while looking for matching single-quote');
      text += char;
    }
    return text;
  }

  #double(): string {
    let text = '';
    for (;;) {
      const char = this.#peek();
      if (char === undefined)
        throw new Error('unexpected end of statement while looking for matching double-quote');
      if (char === '$') {
        text += this.#dollar();
        continue;
      }
      this.#next();
      if (char === '"') return text;
      text += char === this.#opts.escape ? this.#escapeInDouble() : char;
    }
  }

  /**
   * Between double quotes, an escape character protects only `"`, `$` and itself. Before any other character it is
   * ordinary text.
   */
  #escapeInDouble(): string {
    const mark = this.#opts.escape;
    const kept = this.#rawEscapes ? mark : '';
    const next = this.#peek();
    if (next === undefined) return kept;
    if (next !== '"' && next !== '$' && next !== mark) return kept + mark;
    this.#next();
    return kept + next;
  }

  #dollar(): string {
    this.#next();
    if (this.#peek() === '{') return this.#braces();
    const name = this.#name();
    if (name === '') return '$';
    const value = this.#env.get(name);
    return value ?? (this.#opts.keepUnset ? `$${name}` : '');
  }

  #braces(): string {
    this.#next();
    const first = this.#peek();
    if (first === undefined) throw new Error("syntax error: missing '}'");
    if (first === '{' || first === '}' || first === ':') throw new Error('syntax error: bad substitution');
    const name = this.#name();
    const char = this.#next();
    if (char === '}') return this.#env.get(name) ?? (this.#opts.keepUnset ? `\${${name}}` : '');
    if (char === undefined) throw new Error("syntax error: missing '}'");
    return this.#modified(name, char);
  }

  #modified(name: string, char: string): string {
    const modifier = char === ':' ? char + (this.#next() ?? '') : this.#doubled(char);
    const kind = modifier.at(-1) as string;
    if (char === '/') return this.#replaced(name, modifier);
    const isPattern = ['#', '%'].includes(kind) && char !== ':';
    if (!isPattern && !['-', '+', '?'].includes(kind)) {
      throw new Error(`unsupported modifier (${modifier}) in substitution`);
    }
    const word = this.#operand('}', isPattern);
    const value = this.#env.get(name);
    if (value === undefined && this.#opts.keepUnset) return `\${${name}${modifier}${word}}`;
    if (isPattern) return withoutMatch(value ?? '', modifier, word);
    return applyModifier(name, value, modifier, word);
  }

  #replaced(name: string, modifier: string): string {
    const pattern = this.#operand('/', true);
    const replacement = this.#operand('}', true);
    const value = this.#env.get(name);
    if (value === undefined && this.#opts.keepUnset) return `\${${name}${modifier}${pattern}/${replacement}}`;
    return withReplacement(value ?? '', pattern, replacement, modifier === '//');
  }

  #doubled(char: string): string {
    if (!['#', '%', '/'].includes(char) || this.#peek() !== char) return char;
    this.#next();
    return char + char;
  }

  #operand(stop: '}' | '/', rawEscapes: boolean): string {
    const outer = this.#rawEscapes;
    this.#rawEscapes = rawEscapes;
    try {
      return this.run(stop).text;
    } catch (error) {
      if (this.#peek() !== undefined) throw error;
      throw new Error(`syntax error: missing '${stop}'${stop === '/' ? ` in \${}` : ''}`, { cause: error });
    } finally {
      this.#rawEscapes = outer;
    }
  }

  /** Reads a variable name: letters, digits and underscores, a number, or a special parameter of the shell. */
  #name(): string {
    const first = this.#peek() ?? '';
    if (/[@*#?\-$!]/.test(first)) return this.#next() as string;
    const allowed = /\p{Nd}/u.test(first) ? /\p{Nd}/u : /[\p{L}\p{Nd}_]/u;
    let name = '';
    while (allowed.test(this.#peek() ?? '')) name += this.#next() as string;
    return name;
  }
}

/**
 * Applies the modifiers for unset variables: `-` sets a default, `+` replaces a value that is set, `?` is an error.
 * With a colon, an empty value counts as unset.
 */
function applyModifier(name: string, value: string | undefined, modifier: string, word: string): string {
  const isEmpty = value === '' && modifier.startsWith(':');
  const isSet = value !== undefined && !isEmpty;
  switch (modifier.at(-1)) {
    case '-':
      return isSet ? value : word;
    case '+':
      return isSet ? word : '';
    default: {
      if (isSet) return value;
      const otherwise = `is not allowed to be ${isEmpty ? 'empty' : 'unset'}`;
      throw new Error(`${name}: ${word === '' ? otherwise : word}`);
    }
  }
}

function isBlank(char: string): boolean {
  return /\s/.test(char);
}
