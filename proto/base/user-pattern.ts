import { createRequire } from 'node:module';
import { runInNewContext } from 'node:vm';
import { invalid } from './errors.ts';

/*
 * Regular expressions that users write. V8's engine backtracks, so that a pattern such as `(.*)*x` would block the daemon for
 * years. Filters use Docker's engine, RE2, which takes linear time. Log searches and log options have JavaScript's syntax.
 */

/** Ordinary patterns test 10,000 names in a tenth of this time. */
const MATCH_MS_MAX = 1_000;

/** Without repetitions and alternatives, a pattern cannot backtrack. */
const BACKTRACKS = /[*+?{|]/;

/** Compiles a pattern, with Go's notations for leading flags and named groups. Throws SyntaxError for an invalid one. */
export function parseUserPattern(text: string): RegExp {
  const [, flags = '', source = ''] = /^(?:\(\?([ims]+)\))?(.*)$/s.exec(text) ?? [];
  return new RegExp(source.replaceAll('(?P<', '(?<'), flags);
}

/** Returns the texts in which the pattern matches. Throws INVALID_ARGUMENT if the search takes too long. */
export function matchingTexts(pattern: RegExp, texts: readonly string[]): string[] {
  const search = (): string[] => texts.filter((text) => pattern.test(text));
  return BACKTRACKS.test(pattern.source) ? inLimitedTime(pattern.source, search) : search();
}

/**
 * Returns the texts in which any of the patterns matches, by the rules of Go. An invalid pattern matches nothing. Throws
 * INVALID_ARGUMENT if the search takes too long, as it can with thousands of alternatives or repetitions.
 */
export function matchingTextsByRe2(patterns: readonly string[], texts: readonly string[]): string[] {
  // Most daemons never get such a filter, and save the library's memory.
  const { RE2JS, RE2JSSyntaxException } = createRequire(import.meta.url)('re2js') as typeof import('re2js');
  const matchesOf = (pattern: string): string[] => {
    try {
      const compiled = RE2JS.compile(pattern);
      return texts.filter((text) => compiled.test(text));
    } catch (error) {
      if (error instanceof RE2JSSyntaxException) return [];
      throw error;
    }
  };
  return inLimitedTime(patterns.join('|'), () => patterns.flatMap(matchesOf));
}

function inLimitedTime(source: string, search: () => string[]): string[] {
  try {
    // Only the time limit of a script can interrupt a match.
    return runInNewContext('search()', { search }, { timeout: MATCH_MS_MAX }) as string[];
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw cause;
    throw invalid(
      `the regular expression ${source} takes more than ${MATCH_MS_MAX} ms: write it with fewer repetitions`,
      { cause },
    );
  }
}
