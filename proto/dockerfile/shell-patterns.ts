/*
 * The patterns of the modifiers `#`, `%` and `/` in variable references: `*` and `?` match anything but a line break.
 */

/** Removes the shortest (`#`, `%`) or longest (`##`, `%%`) prefix or suffix that matches the pattern. */
export function withoutMatch(value: string, modifier: string, pattern: string): string {
  const parts = partsOf(pattern, modifier.length === 2);
  const withoutPrefix = (text: string): string => text.replace(new RegExp(`^${parts.join('')}`, 'u'), '');
  if (modifier.startsWith('#')) return withoutPrefix(value);
  parts.reverse();
  return reversed(withoutPrefix(reversed(value)));
}

/** Replaces the first match of the pattern, or all of them. Escape characters in the replacement are ordinary text. */
export function withReplacement(value: string, pattern: string, replacement: string, all: boolean): string {
  const expression = new RegExp(partsOf(pattern, true).join(''), all ? 'gu' : 'u');
  let previousEnd = -1;
  return value.replace(expression, (match: string, start: number) => {
    // As in Go, an empty match directly after another match does not count.
    const isAdjacent = match === '' && start === previousEnd;
    previousEnd = start + match.length;
    return isAdjacent ? '' : replacement;
  });
}

/** Returns a regular expression for each element of a pattern. Throws an Error for an invalid escape. */
function partsOf(pattern: string, isGreedy: boolean): string[] {
  return (pattern.match(/\\?./gsu) ?? []).map((part) => {
    if (part === '*') return isGreedy ? '[^\\n]*' : '[^\\n]*?';
    if (part === '?') return '[^\\n]';
    if (!part.startsWith('\\')) return RegExp.escape(part);
    if (/^\\[*?\\}/]$/.test(part)) return part;
    throw new Error(`invalid pattern (${pattern}) in substitution: invalid escape '${part}'`);
  });
}

function reversed(text: string): string {
  return [...text].reverse().join('');
}
