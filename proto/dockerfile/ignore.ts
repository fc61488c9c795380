import { posix } from 'node:path';
import { invalid } from '../base/errors.ts';
import { type PatternPart, patternPartAt, regexOf } from '../image/pattern.ts';

/*
 * The patterns of `.dockerignore`, `--exclude` and `--parents`: shell patterns in which `**` matches any number of folders.
 * `!` starts an exception. The last pattern that matches a path or one of its parent folders decides.
 */

interface Pattern {
  readonly regex: RegExp;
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
    const byPattern = this.#patterns.map(({ regex, except }, at) => {
      const applies = folder?.byPattern[at] === true || (except === isMatch && regex.test(path));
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
  const source = sourceOf(except ? pattern.slice(1) : pattern);
  const regex = source === undefined ? undefined : regexOf(source);
  if (regex) return { regex, except };
  throw invalid(`syntax error in pattern: ${written}`);
}

/** Converts a pattern to regular expression source; undefined if the pattern is malformed. */
function sourceOf(pattern: string): string | undefined {
  let source = '';
  for (let at = 0; at < pattern.length;) {
    const part = pattern.startsWith('**', at) ? anyFolders(pattern, at) : patternPartAt(pattern, at);
    if (!part) return undefined;
    source += part.source;
    at = part.end;
  }
  return source;
}

/** A pattern such as `**.log`, which Docker compares with the end of a path. */
const SUFFIX = /^\*\*(?!\/)[^*?[\]\\]*$/;

/** Converts `**`: at the end of a pattern and before a plain suffix it matches everything, elsewhere any number of folders. */
function anyFolders(pattern: string, at: number): PatternPart {
  const end = at + (pattern[at + 2] === '/' ? 3 : 2);
  return { source: end === pattern.length || SUFFIX.test(pattern) ? '.*' : '(.*/)?', end };
}
