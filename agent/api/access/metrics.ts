import type { NameKind } from '#proto/http/ownership.ts';
import { metricsReply } from '../metrics.ts';
import { type Rule, visibleProjects } from './scope.ts';

/** Labels whose value names an object of a project. */
const OWNED_LABELS: ReadonlyMap<string, NameKind> = new Map([
  ['service', 'service name'],
  ['volume', 'volume'],
  ['host', 'host'],
]);
/** Labels that tell nothing of a project by themselves. A series with any other label is the administrator's. */
const PLAIN_LABELS = [
  ...['kind', 'le', 'route', 'source', 'state', 'status'],
  ...['major', 'minor', 'patch', 'space', 'type', 'version'],
];

/** A label in Prometheus' text format. Names of objects contain nothing that is escaped. */
const LABEL = /(\w+)="((?:[^"\\]|\\.)*)"/g;

export const scrapeOwnSeries: Rule = async (scope) => {
  const reply = await scope.handle(scope.request);
  const lines = reply.kind === 'bytes' ? Buffer.from(reply.body).toString().split('\n') : [];
  const series = lines.map((line) => ({ line, labels: labelsOf(line) }));
  const visible = new Map<string, ReadonlyMap<string, string>>();
  for (const [label, kind] of OWNED_LABELS) {
    const names = series.flatMap(({ labels }) => labels.get(label) ?? []);
    visible.set(label, await visibleProjects(scope, kind, names));
  }
  const isShown = ([label, value]: [string, string]): boolean =>
    visible.get(label)?.has(value) ?? PLAIN_LABELS.includes(label);
  const shown = series.filter(({ labels }) => labels.entries().every(isShown));
  return metricsReply(shown.map(({ line }) => line).join('\n'));
};

function labelsOf(line: string): ReadonlyMap<string, string> {
  const matches = line.startsWith('#') ? [] : [...line.matchAll(LABEL)];
  return new Map(matches.map(([, name = '', value = '']) => [name, value]));
}
