/**
 * Decodes the text of a file that a user wrote: UTF-8, or UTF-16 as Windows editors and PowerShell save it, with or
 * without a byte-order mark, which is left out. Throws a TypeError for any other encoding.
 */
export function decodeText(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes);
}

/**
 * UTF-16 without a byte-order mark is detected by a zero byte in the first character: files that Shoal reads begin with
 * ASCII.
 */
function encodingOf([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  if (first === 0xfe && second === 0xff) return 'utf-16be';
  if (second === 0 && first !== undefined && first !== 0) return 'utf-16le';
  return first === 0 && second !== undefined && second !== 0 ? 'utf-16be' : 'utf-8';
}

/** Returns the Levenshtein distance: the number of letters to insert, delete or replace. */
export function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_item, index) => index);
  for (const [at, letter] of [...a].entries()) {
    const next = [at + 1];
    for (const [index, other] of [...b].entries()) {
      const replaced = (row[index] ?? 0) + (letter === other ? 0 : 1);
      next.push(Math.min(replaced, (row[index + 1] ?? 0) + 1, (next[index] ?? 0) + 1));
    }
    row = next;
  }
  return row.at(-1) ?? 0;
}

/** Decodes the percent escapes of a URL component; returns the text unchanged if they are invalid. */
export function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** Parses `true`, `t`, `1`, `false`, `f` or `0` in any case, as options of Go programs are written; else undefined. */
export function parseBoolean(text = ''): boolean | undefined {
  if (/^(1|t|true)$/i.test(text)) return true;
  return /^(0|f|false)$/i.test(text) ? false : undefined;
}

const MASK = '***';
/** Shorter lines of a secret, such as the braces of JSON, reveal nothing and would hide ordinary text. */
const LINE_CHARS_MIN = 4;

/** Returns the text with `***` in place of the secrets, and of their single lines. */
export function maskSecrets(text: string, secrets: readonly string[]): string {
  const parts = secrets.flatMap((secret) => [
    secret.trim(),
    ...secret
      .split('\n')
      .map((line) => line.trim())
      .filter((line) => line.length >= LINE_CHARS_MIN),
  ]);
  // The longest go first: a secret that contains another would otherwise stay partly visible.
  return [...new Set(parts)]
    .filter((part) => part !== '')
    .sort((a, b) => b.length - a.length)
    .reduce((masked, part) => masked.replaceAll(part, MASK), text);
}

/** Returns JSON in printable ASCII, so that no text in the value can control the terminal that shows it. */
export function asciiJson(value: object): string {
  const escaped = (char: string): string => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return JSON.stringify(value).replace(/[^ -~]/g, escaped);
}

/** Shortens the digests in a text to 12 digits, as Docker shows them. */
export function withShortDigests(text: string): string {
  return text.replace(/(sha256:[0-9a-f]{12})[0-9a-f]{52}/g, '$1');
}

/** Joins words to a command line for a POSIX shell, quoting them where needed. */
export function shellLine(words: readonly string[]): string {
  return words
    .map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`))
    .join(' ');
}
