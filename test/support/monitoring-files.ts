import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';

const REPO = join(import.meta.dirname, '../..');
const MANUAL = readFileSync(join(REPO, 'docs/guides/monitoring.md'), 'utf8');

export const RULES_FILE = join(REPO, 'deploy/package/monitoring/prometheus-rules.yml');

interface Query {
  readonly expr: string;
}

interface Dashboard {
  readonly panels: readonly { readonly targets?: readonly Query[] }[];
  readonly templating: { readonly list: readonly { readonly query: string }[] };
}

/** Returns the configurations of Prometheus in the manual. */
export function manualConfigs(): string[] {
  return [...MANUAL.matchAll(/```yaml\n(.*?)```/gs)].map(([, text = '']) => text);
}

/** Returns the queries of the dashboard and of its variables, with all projects, stacks and services chosen. */
export function dashboardQueries(): string[] {
  const text = readFileSync(join(REPO, 'deploy/package/monitoring/grafana-dashboard.json'), 'utf8');
  const { panels, templating } = JSON.parse(text) as Dashboard;
  return [
    ...panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr)),
    ...templating.list.flatMap(({ query }) => /^label_values\((.*), \w+\)$/.exec(query)?.[1] ?? []),
  ].map((query) =>
    query.replaceAll('$__rate_interval', '1m').replaceAll(/\$(project|stack|service)\b/g, '.*'),
  );
}

/** Returns the queries of the alert rules and of the manual. */
export function otherQueries(): string[] {
  const { groups } = parse(readFileSync(RULES_FILE, 'utf8')) as { groups: { rules: Query[] }[] };
  return [
    ...groups.flatMap(({ rules }) => rules.map(({ expr }) => expr)),
    ...[...MANUAL.matchAll(/\? \| `(.*)` \|$/gm)].map(([, query = '']) => query.replaceAll('\\|', '|')),
  ];
}
