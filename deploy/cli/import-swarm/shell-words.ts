/** Joins words to a command line for a POSIX shell, quoting them where needed. */
export function shellLine(words: readonly string[]): string {
  return words
    .map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`))
    .join(' ');
}

/** Returns `--option KEY=VALUE` for each entry. */
export function entryOptions(option: string, entries: Readonly<Record<string, string>> = {}): string[] {
  return Object.entries(entries).flatMap(([key, value]) => [option, `${key}=${value}`]);
}
