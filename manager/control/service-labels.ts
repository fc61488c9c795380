import { invalid } from '#proto/base/errors.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';

/**
 * Returns the labels of a service that start with `prefix`. Throws INVALID_ARGUMENT if its containers have such a label,
 * where it would have no effect.
 */
export function labelsFrom(prefix: string, { labels, task }: ServiceSpec): [name: string, value: string][] {
  const matching = (map: LabelMap = {}): [string, string][] =>
    Object.entries(map).filter(([name]) => name.startsWith(prefix));
  const [misplaced] = matching(task.container.labels);
  if (misplaced !== undefined)
    throw invalid(
      `container label ${misplaced.join('=')}: must be a label of the service (--label, or deploy.labels in a stack file)`,
    );
  return matching(labels);
}
