/**
 * Matches a shell pattern with the rules of Go's path.Match: `*` and `?` do not match slashes, `[a-z]` and `[^a-z]` are
 * character classes.
 */
export function matchesPattern(pattern: string, text: string): boolean {
  return patternOf(pattern)?.test(text) ?? false;
}

/** Converts a shell pattern to a regular expression; undefined if the pattern is malformed. */
export function patternOf(pattern: string): RegExp | undefined {
  let source = '';
  for (let at = 0; at < pattern.length;) {
    const part = patternPartAt(pattern, at);
    if (!part) return undefined;
    source += part.source;
    at = part.end;
  }
  return regexOf(source);
}

/** True if the text has a `*`, `?` or `[` that is not escaped. */
export function hasWildcards(text: string): boolean {
  return /[*?[]/.test(text.replace(/\\./gs, ''));
}

/** One element of a shell pattern as regular expression source, and the index of the next element. */
export interface PatternPart {
  readonly source: string;
  readonly end: number;
}

/** Converts the pattern element at index `at`; undefined if it is malformed. */
export function patternPartAt(pattern: string, at: number): PatternPart | undefined {
  const char = pattern[at] as string;
  if (char === '*') return { source: '[^/]*', end: at + 1 };
  if (char === '?') return { source: '[^/]', end: at + 1 };
  if (char === '[') return setOf(pattern, at);
  if (char !== '\\') return { source: RegExp.escape(char), end: at + 1 };
  const escaped = pattern[at + 1];
  return escaped === undefined ? undefined : { source: RegExp.escape(escaped), end: at + 2 };
}

/** A character or a range in a class. As in Go, `-` and `]` must be escaped to stand for themselves. */
const RANGE = /(\\.|[^-\]\\])(?:-(\\.|[^-\]\\]))?/gsu;
const SET = new RegExp(String.raw`\[(\^|(?!\^))((?:${RANGE.source})+)\]`, 'suy');

function setOf(pattern: string, at: number): PatternPart | undefined {
  SET.lastIndex = at;
  const match = SET.exec(pattern);
  if (!match) return undefined;
  const [all, negated, items = ''] = match;
  const source = items.replace(RANGE, (_range, first: string, last: string | undefined) => {
    const [low, high] = [unescaped(first), unescaped(last ?? first)];
    // A reversed range is valid and matches nothing.
    return (low.codePointAt(0) ?? 0) > (high.codePointAt(0) ?? 0) ? '' : `${inSet(low)}-${inSet(high)}`;
  });
  return { source: `[${negated}${source}]`, end: at + all.length };
}

function unescaped(char: string): string {
  return char.replace(/^\\/, '');
}

function inSet(char: string): string {
  return /[\\\][^-]/.test(char) ? `\\${char}` : char;
}

/** Returns a regular expression that must match a whole text; undefined if the source is invalid. */
export function regexOf(source: string): RegExp | undefined {
  try {
    return new RegExp(`^${source}$`, 'su');
  } catch {
    return undefined;
  }
}
