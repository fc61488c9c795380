import { anyExcept, type Element, exactly, oneOf, WildcardPattern } from '../base/wildcards.ts';

/*
 * The patterns of the modifiers `#`, `%` and `/` in variable references: `*` and `?` match anything but a line break.
 */

const LINE_FEED = 0x0a;
const ANY_TEXT = anyExcept('\n');
const ANY_CHAR = oneOf((code) => code !== LINE_FEED);

/** Removes the shortest (`#`, `%`) or longest (`##`, `%%`) prefix or suffix that matches the pattern. */
export function withoutMatch(value: string, modifier: string, pattern: string): string {
  const elements = elementsOf(pattern);
  const isPrefix = modifier.startsWith('#');
  const lengths = isPrefix ? compiled(elements).ends(value, [0]) : endsFromBehind(elements, value, [0]);
  const length = lengths.at(modifier.length === 2 ? -1 : 0) ?? 0;
  return isPrefix ? value.slice(length) : value.slice(0, value.length - length);
}

/** Replaces the first match of the pattern, or all of them. Escape characters in the replacement are ordinary text. */
export function withReplacement(value: string, pattern: string, replacement: string, all: boolean): string {
  const elements = elementsOf(pattern);
  const forwards = compiled(elements);
  // One search from behind finds the starts of all matches. A search from each index would take quadratic time.
  const everywhere = anyExcept()(reversed(value), [0]);
  const starts = endsFromBehind(elements, value, everywhere).map((distance) => value.length - distance);
  let [result, previousEnd] = ['', -1];
  for (const start of starts.reverse()) {
    if (start < previousEnd) continue;
    const end = forwards.ends(value, [start]).at(-1) ?? start;
    // As in Go, an empty match directly after another match does not count.
    if (end > previousEnd) result += value.slice(Math.max(previousEnd, 0), start) + replacement;
    previousEnd = end;
    if (!all) break;
  }
  return result + value.slice(Math.max(previousEnd, 0));
}

/** Matches backwards. `starts` and the result are distances from the end of the value. */
function endsFromBehind(
  elements: readonly Element[],
  value: string,
  starts: readonly number[],
): readonly number[] {
  return compiled(elements.toReversed()).ends(reversed(value), starts);
}

function compiled(elements: readonly Element[]): WildcardPattern {
  return new WildcardPattern(elements, [ANY_TEXT]);
}

/** Throws an Error for an invalid escape. */
function elementsOf(pattern: string): Element[] {
  return (pattern.match(/\\?./gsu) ?? []).map((part) => {
    if (part === '*') return ANY_TEXT;
    if (part === '?') return ANY_CHAR;
    if (!part.startsWith('\\')) return exactly(part);
    if (/^\\[*?\\}/]$/.test(part)) return exactly(part.slice(1));
    throw new Error(`invalid pattern (${pattern}) in substitution: invalid escape '${part}'`);
  });
}

function reversed(text: string): string {
  return [...text].reverse().join('');
}
