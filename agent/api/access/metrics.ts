import type { Labels } from '#proto/base/metrics.ts';
import { mayTake } from '#proto/http/access.ts';
import type { NameKind } from '#proto/http/ownership.ts';
import { parseSample } from '../../export/metric-text.ts';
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
  ...['kind', 'le', 'result', 'route', 'source', 'state', 'status'],
  ...['availability', 'effect', 'level', 'node', 'node_id', 'role'],
  ...['major', 'minor', 'patch', 'space', 'type', 'version'],
];
/** The types of the subjects of problems that belong to no project. */
const SHARED_SUBJECTS = ['cluster', 'node'];

/** Shows a series that names its project by that label alone, and asks the managers for the projects of the others. */
export const scrapeOwnSeries: Rule = async (scope) => {
  const reply = await scope.handle(scope.request);
  const lines = reply.kind === 'bytes' ? Buffer.from(reply.body).toString().split('\n') : [];
  const series = lines.map((line) => ({ line, labels: parseSample(line)?.labels ?? {} }));
  const visible = new Map<string, ReadonlyMap<string, string>>();
  for (const [label, kind] of OWNED_LABELS) {
    const names = series.flatMap(({ labels }) => (labels['project'] ? [] : (labels[label] ?? [])));
    visible.set(label, await visibleProjects(scope, kind, names));
  }
  const isShown = ({ project, ...labels }: Labels): boolean => {
    if (project) return mayTake(scope.request.caller, 'view', project);
    if (labels['subject'] !== undefined) return SHARED_SUBJECTS.includes(labels['type'] ?? '');
    return Object.entries(labels).every(
      ([label, value]) => visible.get(label)?.has(value) ?? PLAIN_LABELS.includes(label),
    );
  };
  const shown = series.filter(({ labels }) => isShown(labels));
  return metricsReply(shown.map(({ line }) => line).join('\n'));
};
