/** Returns `--option KEY=VALUE` for each entry. */
export function entryOptions(option: string, entries: Readonly<Record<string, string>> = {}): string[] {
  return Object.entries(entries).flatMap(([key, value]) => [option, `${key}=${value}`]);
}
