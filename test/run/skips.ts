/* The tests that the release check may skip, by title, each with its reason. Any other skip fails its job. */

export const ALLOWED_SKIPS: Readonly<Record<string, string>> = {
  'soak: no request to published ports fails while services, nodes and daemons change':
    'It sends a million requests; npm run soak runs it.',
};

export function unlistedSkips(titles: readonly string[]): string[] {
  return titles.filter((title) => !Object.hasOwn(ALLOWED_SKIPS, title));
}
