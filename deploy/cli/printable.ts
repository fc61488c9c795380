/** Control characters except the tab, and the characters that change the direction of text. */
const UNPRINTABLE = /(?!\t)[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu;

/**
 * Returns one line of a user's text in a form that cannot control a terminal: an escape is shown as `\x1b`, a newline as `\x0a`.
 * Output that is no terminal gets the text unchanged.
 */
export function printable(text: string, output: { readonly isTTY?: boolean } = process.stdout): string {
  return output.isTTY ? text.replace(UNPRINTABLE, escaped) : text;
}

/** Returns JSON with the same value that cannot control a terminal. `JSON.stringify` escapes only the characters below 0x20. */
export function printableJson(json: string, output: { readonly isTTY?: boolean } = process.stdout): string {
  const escapedInJson = (char: string): string =>
    char === '\n' ? char : `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return output.isTTY ? json.replace(UNPRINTABLE, escapedInJson) : json;
}

function escaped(char: string): string {
  const hex = char.charCodeAt(0).toString(16);
  return hex.length > 2 ? `\\u${hex}` : `\\x${hex.padStart(2, '0')}`;
}
