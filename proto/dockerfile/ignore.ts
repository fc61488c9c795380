import { posix } from 'node:path';
import { invalid } from '../base/errors.ts';
import { anyExcept, type Element, WildcardPattern } from '../base/wildcards.ts';
import { elementsOf, type PatternPart, patternPartAt } from '../image/pattern.ts';

/*
 * The patterns of `.dockerignore`, `--exclude` and `--parents`: shell patterns in which `**` matches any number of folders.
 * `!` starts an exception. The last pattern that matches a path or one of its parent folders decides.
 */

interface Pattern {
  readonly matcher: WildcardPattern;
  readonly except: boolean;
}

export interface PathMatch {
  readonly isMatch: boolean;
  /** For each pattern, whether it has matched the path or one of its parents. */
  readonly byPattern: readonly boolean[];
}

export class PathPatterns {
  readonly #patterns: readonly Pattern[];

  /** INVALID_ARGUMENT if a pattern is malformed. */
  constructor(patterns: readonly string[]) {
    this.#patterns = compiledAll(patterns);
  }

  get hasExceptions(): boolean {
    return this.#patterns.some(({ except }) => except);
  }

  /**
   * Matches a relative path, given the result for its folder. As in BuildKit, a pattern that cannot change the result for a
   * folder is not tried on it, and so does not count for the files in it.
   */
  match(path: string, folder: PathMatch | undefined): PathMatch {
    let isMatch = false;
    const byPattern = this.#patterns.map(({ matcher, except }, at) => {
      const applies = folder?.byPattern[at] === true || (except === isMatch && matcher.test(path));
      if (applies) isMatch = !except;
      return applies;
    });
    return { isMatch, byPattern };
  }

  /** True if the patterns match a relative path. */
  matches(path: string): boolean {
    const parts = path.split('/');
    let found: PathMatch | undefined;
    for (const at of parts.keys()) found = this.match(parts.slice(0, at + 1).join('/'), found);
    return found?.isMatch === true;
  }
}

/** INVALID_ARGUMENT if a pattern is malformed. */
export function checkPatterns(patterns: readonly string[]): void {
  compiledAll(patterns);
}

/** Returns the patterns of a `.dockerignore` file as paths relative to the build context. */
export function ignorePatternsIn(file: string): string[] {
  const lines = file.replace(/^\ufeff/, '').split('\n');
  const written = lines.filter((line) => !line.startsWith('#')).map((line) => line.trim());
  return written.filter((line) => line !== '').map(relativePattern);
}

function relativePattern(line: string): string {
  const mark = line.startsWith('!') ? '!' : '';
  const pattern = line.slice(mark.length).trim();
  return pattern === '' ? mark : mark + cleaned(pattern).replace(/^\/(?=.)/s, '');
}

/** Resolves `.` and `..`, and removes repeated and trailing slashes. */
function cleaned(pattern: string): string {
  return posix.normalize(pattern).replace(/(?<=.)\/$/s, '');
}

function compiledAll(patterns: readonly string[]): Pattern[] {
  const trimmed = patterns.map((pattern) => pattern.trim());
  return trimmed.filter((pattern) => pattern !== '').map(compiled);
}

function compiled(written: string): Pattern {
  const pattern = cleaned(written);
  if (pattern === '!') throw invalid('illegal exclusion pattern: "!"');
  const except = pattern.startsWith('!');
  const elements = elementsOf(except ? pattern.slice(1) : pattern, partAt);
  if (elements) return { matcher: new WildcardPattern(elements, [ANYTHING, ANY_FOLDERS]), except };
  throw invalid(`syntax error in pattern: ${written}`);
}

/** A pattern such as `**.log`, which Docker compares with the end of a path. */
const SUFFIX = /^\*\*(?!\/)[^*?[\]\\]*$/;

const ANYTHING = anyExcept();

/** Matches nothing, or any text that ends with a slash. */
const ANY_FOLDERS: Element = (text, starts) => {
  const ends: number[] = [];
  let slash = text.indexOf('/', starts[0]);
  const addSlashesBefore = (limit: number): void => {
    for (; slash >= 0 && slash < limit; slash = text.indexOf('/', slash + 1)) ends.push(slash + 1);
  };
  for (const start of starts) {
    addSlashesBefore(start);
    if (ends.at(-1) !== start) ends.push(start);
  }
  addSlashesBefore(text.length);
  return ends;
};

/** At the end of a pattern and before a plain suffix, `**` matches everything, elsewhere any number of folders. */
function partAt(pattern: string, at: number): PatternPart | undefined {
  if (!pattern.startsWith('**', at)) return patternPartAt(pattern, at);
  const end = at + (pattern[at + 2] === '/' ? 3 : 2);
  return {
    element: end === pattern.length || (at === 0 && SUFFIX.test(pattern)) ? ANYTHING : ANY_FOLDERS,
    end,
  };
}
