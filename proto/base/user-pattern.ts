import { runInNewContext } from 'node:vm';
import { invalid } from './errors.ts';

/*
 * Regular expressions that users write. Docker's engine matches them in linear time. V8's backtracks, so that a pattern
 * such as `(.*)*x` would block the daemon for years.
 */

/** Ordinary patterns test 100,000 names in a tenth of this time. */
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
  if (!BACKTRACKS.test(pattern.source)) return search();
  try {
    // Only the time limit of a script can interrupt a match.
    return runInNewContext('search()', { search }, { timeout: MATCH_MS_MAX }) as string[];
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw cause;
    throw invalid(
      `the regular expression ${pattern.source} takes more than ${MATCH_MS_MAX} ms: write it with fewer repetitions`,
      { cause },
    );
  }
}
