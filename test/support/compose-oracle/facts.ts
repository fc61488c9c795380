/* What the programs of a project saw in one step, and how two such records differ. */

/**
 * Values by `SERVICE|MOMENT|KIND|SUBJECT`, such as `db|up|file|/data/a`. The moment is `start` or `stop` of a program,
 * or `up`, when the project has settled.
 */
export type Facts = Readonly<Record<string, string>>;

export interface Difference {
  readonly service: string;
  readonly moment: string;
  readonly kind: string;
  readonly subject: string;
  readonly expected: string | undefined;
  readonly found: string | undefined;
}

const SEPARATOR = ' & ';

/** Returns the value of each replica. */
export function valuesOf(fact: string | undefined): string[] {
  return fact?.split(SEPARATOR) ?? [];
}

/** Returns the facts in the reports of a service's programs. Replicas have no order, so their values are sorted. */
export function factsOf(service: string, moment: string, reports: readonly string[]): Facts {
  const lines = reports.flatMap((report) => report.split('\n')).filter((line) => line !== '');
  const byKey = Map.groupBy(lines, (line) => line.split('|', 2).join('|'));
  const joined = [...byKey].map(([key, group]): [string, string] => {
    const values = group.map((line) => line.slice(key.length + 1)).sort();
    return [`${service}|${moment}|${key}`, values.join(SEPARATOR)];
  });
  return Object.fromEntries(joined);
}

/** Returns the differences. What programs saw at their starts or stops counts only if as many started or stopped. */
export function differencesOf(expected: Facts, found: Facts): Difference[] {
  const keys = [...new Set([...Object.keys(expected), ...Object.keys(found)])].sort();
  const all = keys
    .filter((key) => expected[key] !== found[key])
    .map((key) => {
      const [service = '', moment = '', kind = '', subject = ''] = key.split('|');
      return { service, moment, kind, subject, expected: expected[key], found: found[key] };
    });
  const counts = all.filter(({ kind }) => kind === 'count');
  return all.filter(
    (each) =>
      each.kind === 'count' ||
      !counts.some(({ service, moment }) => service === each.service && moment === each.moment),
  );
}

export function printDifference({ service, moment, kind, subject, expected, found }: Difference): string {
  const shown = (value: string | undefined): string => (value === undefined ? 'nothing' : `"${value}"`);
  const what = [kind, subject].join(' ').trim();
  return `${service}, at ${moment}, ${what}: expected ${shown(expected)}, found ${shown(found)}`;
}
