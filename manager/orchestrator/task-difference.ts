import type { Revision } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { startSameTasks } from '#proto/types/settings/task-labels.ts';
import { type LabelMap, type PortConfig, type TaskSpec, withPinnedImage } from '#proto/types/specs.ts';
import { withoutLiveLabels } from '#proto/types/volumes/live-labels.ts';

/* Tells whether two specs of a service need different tasks. */

export type Difference = 'none' | 'placement' | 'all';

/** What a spec says about its tasks. */
interface Template {
  readonly task: TaskSpec;
  readonly ports?: readonly PortConfig[] | undefined;
  readonly serviceLabels?: LabelMap | undefined;
}

/** Whether the tasks of two revisions are identical, including the placement. */
export function haveSameTasks(a: Revision, b: Revision): boolean {
  return differenceOf(a, b) === 'none';
}

export function differenceOf(revision: Template, spec: Template): Difference {
  if (!sameValue(portsOf(revision.ports), portsOf(spec.ports))) return 'all';
  if (!startSameTasks(revision.serviceLabels, spec.serviceLabels)) return 'all';
  if (sameValue(revision.task, spec.task)) return 'none';
  const { placement: was, ...before } = comparable(withPinnedImage(revision.task));
  const { placement: is, ...now } = comparable(withPinnedImage(spec.task));
  if (!sameValue(before, now)) return 'all';
  return sameValue(was, is) ? 'none' : 'placement';
}

/**
 * Removes what requires no new tasks: registry credentials, the live labels of volumes, and the order of mounts, which
 * Docker's client changes in any update.
 */
function comparable(task: TaskSpec): TaskSpec {
  const { registryAuth: _, mounts = [], ...container } = withoutLiveLabels(task).container;
  const sorted = mounts.toSorted((a, b) => Number(a.target > b.target) - Number(a.target < b.target));
  return { ...task, container: { ...container, mounts: sorted } };
}

function portsOf(ports: readonly PortConfig[] | undefined): readonly PortConfig[] {
  return ports ?? [];
}
