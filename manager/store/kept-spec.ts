import type { Revision } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';

/** Returns the service spec of a revision that is kept for rollbacks; undefined for one that is stored only for its tasks. */
export function keptSpecOf({
  serviceName,
  serviceLabels,
  task,
  settings,
}: Revision): ServiceSpec | undefined {
  if (settings === undefined) return undefined;
  return { name: serviceName, ...(serviceLabels && { labels: serviceLabels }), task, ...settings };
}
