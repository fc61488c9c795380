import type { Revision } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { type ServiceSpec, type TaskSpec, withPinnedImage } from '#proto/types/specs.ts';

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

export function haveSameContainer(a: TaskSpec, b: TaskSpec): boolean {
  const containerOf = (task: TaskSpec): object => ({ ...withPinnedImage(task).container, registryAuth: 0 });
  return a === b || sameValue(containerOf(a), containerOf(b));
}
