import { readFileSync } from 'node:fs';
import test from 'ava';
import { dashboardQueries, otherQueries } from '#test/support/monitoring-files.ts';

/** The labels of each series, from the page that is generated from the source. */
function declaredSeries(): Map<string, string[]> {
  const page = readFileSync(new URL('../../../../../docs/reference/metrics.md', import.meta.url), 'utf8');
  return new Map(
    [...page.matchAll(/^\| `(\w+)` \| (\w+) \|([^|]*)\|/gm)].map(([, name = '', type, labels = '']) => [
      type === 'histogram' ? `${name}_bucket` : name,
      [...(labels.match(/\w+/g) ?? []), 'job', 'instance', ...(type === 'histogram' ? ['le'] : [])],
    ]),
  );
}

test('queries: the dashboard, the rules and the manual name only metrics and labels that exist', (t) => {
  const declared = declaredSeries();
  for (const query of [...dashboardQueries(), ...otherQueries()]) {
    const selectors = [...query.matchAll(/\b((?:shoal|swarm)_\w+)(\{[^}]*\})?/g)];
    t.not(selectors.length, 0, query);
    for (const [, name = '', matchers = ''] of selectors) {
      t.true(declared.has(name), name);
      for (const label of matchers.match(/\w+(?=[=!])/g) ?? [])
        t.true(declared.get(name)?.includes(label), `${label} of ${name}`);
    }
    const labels = selectors.flatMap(([, name = '']) => declared.get(name) ?? []);
    for (const [, list = ''] of query.matchAll(/\b(?:by|on|without) \(([^)]*)\)/g))
      for (const label of list.split(', ')) t.true(labels.includes(label), `${label} in ${query}`);
  }
});
