import { anyExcept, type Element, exactly, oneOf, WildcardPattern } from '../base/wildcards.ts';

/**
 * Parses a shell pattern with the rules of Go's path.Match: `*` and `?` do not match slashes, `[a-z]` and `[^a-z]` are
 * character classes. Returns undefined if the pattern is malformed.
 */
export function patternOf(pattern: string): WildcardPattern | undefined {
  const elements = elementsOf(pattern, patternPartAt);
  return elements && new WildcardPattern(elements, [ANY_NAME]);
}

/** True if the text has a `*`, `?` or `[` that is not escaped. */
export function hasWildcards(text: string): boolean {
  return /[*?[]/.test(text.replace(/\\./gs, ''));
}

/** One element of a shell pattern, and the index of the next element. */
export interface PatternPart {
  readonly element: Element;
  readonly end: number;
}

/** Returns the elements that `partAt` finds in a pattern; undefined if one is malformed. */
export function elementsOf(pattern: string, partAt: typeof patternPartAt): Element[] | undefined {
  const elements: Element[] = [];
  for (let at = 0; at < pattern.length;) {
    const part = partAt(pattern, at);
    if (!part) return undefined;
    elements.push(part.element);
    at = part.end;
  }
  return elements;
}

const SLASH = 0x2f;
const ANY_NAME = anyExcept('/');
const ANY_CHAR = oneOf((code) => code !== SLASH);

/** Parses the pattern element at index `at`; undefined if it is malformed. */
export function patternPartAt(pattern: string, at: number): PatternPart | undefined {
  if (pattern[at] === '*') return { element: ANY_NAME, end: at + 1 };
  if (pattern[at] === '?') return { element: ANY_CHAR, end: at + 1 };
  if (pattern[at] === '[') return setOf(pattern, at);
  const start = pattern[at] === '\\' ? at + 1 : at;
  const [char] = pattern.slice(start, start + 2);
  return char === undefined ? undefined : { element: exactly(char), end: start + char.length };
}

/** A character or a range in a class. As in Go, `-` and `]` must be escaped to stand for themselves. */
const RANGE = /(\\.|[^-\]\\])(?:-(\\.|[^-\]\\]))?/gsu;
const SET = new RegExp(String.raw`\[(\^|(?!\^))((?:${RANGE.source})+)\]`, 'suy');

function setOf(pattern: string, at: number): PatternPart | undefined {
  SET.lastIndex = at;
  const match = SET.exec(pattern);
  if (!match) return undefined;
  const [all, negated, items = ''] = match;
  // A reversed range is valid and matches nothing.
  const ranges = [...items.matchAll(RANGE)].map(([, first = '', last = first]) => ({
    low: codeOf(first),
    high: codeOf(last),
  }));
  const isListed = (code: number): boolean => ranges.some(({ low, high }) => code >= low && code <= high);
  return { element: oneOf((code) => isListed(code) === (negated === '')), end: at + all.length };
}

function codeOf(char: string): number {
  return char.replace(/^\\/, '').codePointAt(0) ?? 0;
}
