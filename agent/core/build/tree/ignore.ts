import { invalid } from '#proto/base/errors.ts';
import { type PatternPart, patternPartAt, regexOf } from '../../image/pattern.ts';

/*
 * `.dockerignore` patterns: shell patterns in which `**` matches any number of folders. `!` starts an exception. The
 * last pattern that matches a path or one of its parent folders decides.
 */

interface Pattern {
  readonly regex: RegExp;
  readonly except: boolean;
}

export class IgnorePatterns {
  readonly #patterns: readonly Pattern[];

  /** Parses the content of a `.dockerignore` file. INVALID_ARGUMENT if a pattern is malformed. */
  constructor(file: string) {
    this.#patterns = linesOf(file).map(patternOf);
  }

  get isEmpty(): boolean {
    return this.#patterns.length === 0;
  }

  /** True if the patterns exclude a path. `path` is relative to the build context and uses slashes. */
  matches(path: string): boolean {
    const parts = path.split('/');
    const prefixes = parts.map((_part, index) => parts.slice(0, index + 1).join('/'));
    return this.#patterns.reduce((ignored, { regex, except }) => {
      if (ignored !== except) return ignored;
      return prefixes.some((prefix) => regex.test(prefix)) ? !except : ignored;
    }, false);
  }
}

function linesOf(file: string): string[] {
  return file
    .replace(/^\ufeff/, '')
    .split('\n')
    .filter((line) => !line.startsWith('#'))
    .map((line) => line.trim())
    .filter((line) => line !== '');
}

function patternOf(line: string): Pattern {
  const except = line.startsWith('!');
  const text = cleaned(except ? line.slice(1).trim() : line);
  if (text === '') throw invalid('illegal exclusion pattern: "!"');
  const source = sourceOf(text);
  const regex = source === undefined ? undefined : regexOf(source);
  if (regex) return { regex, except };
  throw invalid(`error from .dockerignore: syntax error in pattern: ${line}`);
}

/** Returns the pattern as a relative path, without `.`, `..` and repeated slashes. */
function cleaned(pattern: string): string {
  const parts: string[] = [];
  for (const part of pattern.split('/')) {
    if (part === '' || part === '.') continue;
    if (part === '..' && parts.length > 0 && parts.at(-1) !== '..') parts.pop();
    else if (part !== '..' || !pattern.startsWith('/')) parts.push(part);
  }
  return parts.length === 0 && pattern !== '' ? '.' : parts.join('/');
}

/** Converts a pattern to regular expression source; undefined if the pattern is malformed. */
function sourceOf(pattern: string): string | undefined {
  let source = '';
  for (let at = 0; at < pattern.length; ) {
    const part = pattern.startsWith('**', at) ? anyFolders(pattern, at) : patternPartAt(pattern, at);
    if (!part) return undefined;
    source += part.source;
    at = part.end;
  }
  return source;
}

/** Converts `**`: at the end of a pattern it matches everything, elsewhere any number of folders. */
function anyFolders(pattern: string, at: number): PatternPart {
  const end = at + (pattern[at + 2] === '/' ? 3 : 2);
  return { source: end === pattern.length ? '.*' : '(.*/)?', end };
}
