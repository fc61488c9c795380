import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { code, table } from './configuration.ts';

const REPO = join(import.meta.dirname, '../../..');
const SOURCES = '{agent,deploy,manager,proto,scheduler}/**/*.ts';
/** The names of roles and slots look like those of metrics. */
const OF_POSTGRES = ['**/postgres/**', '**/postgres.ts'];
/** A call of a method of `Metrics`: type, name, help text, and the names of labels if they follow as the next argument. */
const DECLARATION =
  /\b(counter|gauge|histogram)\(\s*'(\w+)',\s*'([^']+)'(?:,\s*(\w+))?(?:,\s*\[\s*('[^\]]+)\])?/g;
const METRIC_NAME = /'((?:shoal|swarm)_\w+)'/g;

/**
 * Returns docs/reference/metrics.md. Modules declare their metrics when they start, so the declarations are read from the source.
 * Throws if the source names a metric whose declaration is not found.
 */
export function metricsPage(): string {
  const source = globSync(SOURCES, { cwd: REPO, exclude: OF_POSTGRES })
    .map((path) => readFileSync(join(REPO, path), 'utf8'))
    .join('\n');
  const rows = new Map([...source.matchAll(DECLARATION)].map((match) => [match[2] ?? '', rowOf(match)]));
  for (const [, name = ''] of source.matchAll(METRIC_NAME)) {
    if (!rows.has(name))
      throw new Error(
        `metric ${name} has no declaration: pass its name and help text to \`Metrics\` as string literals`,
      );
  }
  const tableOf = (prefix: string): string[] => {
    const names = [...rows.keys()].filter((name) => name.startsWith(prefix)).sort();
    return table(
      ['name', 'type', 'labels', 'meaning'],
      names.map((name) => rows.get(name) ?? []),
    );
  };
  return [
    '<!-- Generated from the declarations in the source by `npm run gen`. Do not edit. -->',
    '# Metrics\n',
    "`shoald --metrics-addr HOST:PORT` serves `/metrics` in Prometheus' format, without TLS or authentication. The API has them, too, as",
    '`GET /metrics`: a [token](../guides/access.md) with the role viewer gets the series of its projects, and the totals of the node and the cluster. Every node has',
    "`shoal_node_condition`, `shoal_disk_cleanup_removed_total` and prom-client's `process_*` and `nodejs_*`, which count from the first scrape on. [Ingress nodes](../guides/https.md) have `shoal_http_*`;\nnodes that [export by OTLP](../guides/monitoring.md#export-by-otlp) have `shoal_export_*`. The other metrics come from managers. Metrics with the label `project` or\n`node` come only from the leader. [Prometheus, Grafana and OpenTelemetry](../guides/monitoring.md#prometheus-and-grafana) has a configuration, alert rules and a dashboard.\n",
    "## Shoal's own\n",
    ...tableOf('shoal_'),
    "## With Docker Swarm's names\n",
    ...tableOf('swarm_'),
  ]
    .join('\n')
    .trimEnd()
    .concat('\n');
}

/** The labels may also be an earlier constant whose name ends in `_LABELS`. */
function rowOf(match: RegExpExecArray): string[] {
  const [, type = '', name = '', help = '', constant = '', list = ''] = match;
  const at = match.input.lastIndexOf(`const ${constant} = [`, match.index);
  const text = constant.endsWith('_LABELS') ? match.input.slice(at, match.input.indexOf(']', at)) : list;
  const labels = text.match(/(?<=')\w+(?=')/g) ?? [];
  return [code(name), type, labels.map(code).join(', '), help];
}
