import { matchesFilter } from './format.ts';

/** Something that the search leads to. */
export interface Findable {
  readonly name: string;
  /** Such as `service`. It is searched, too. */
  readonly kind: string;
  readonly href: string;
}

const RESULTS_MAX = 30;

/** Returns the entries that have all words of the text: equal names first, then those that begin with it. */
export function search(entries: readonly Findable[], text: string): Findable[] {
  const wanted = text.trim().toLowerCase();
  const rankOf = ({ name }: Findable): number => {
    const own = name.toLowerCase();
    return own === wanted ? 0 : own.startsWith(wanted) ? 1 : own.includes(wanted) ? 2 : 3;
  };
  return entries
    .filter(({ name, kind }) => matchesFilter(wanted, name, kind))
    .sort((a, b) => rankOf(a) - rankOf(b))
    .slice(0, RESULTS_MAX);
}
