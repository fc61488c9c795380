import { refused } from '#proto/base/errors.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { isOver } from '#scheduler/slots.ts';
import type { StoreView } from '../../store/view.ts';
import { tasksByVolume } from './bindings.ts';
import { whyBusy } from './operations/begin.ts';
import { lossOf } from './operations/nodes.ts';
import { findVolume } from './operations/requests.ts';
import { liveCopiesOf } from './sharing.ts';

/**
 * Returns the node that gets all files of a volume, and the others with a folder. That is the node of the data, or else that
 * of the largest folder. Throws FAILED_PRECONDITION with the remedy if the folders cannot be merged now.
 */
export function mergeOf(
  view: StoreView,
  name: string,
): { readonly target: Node; readonly sources: readonly Node[] } {
  const volume = findVolume(view, name);
  const ids = liveCopiesOf(volume)
    .toSorted((a, b) => (b.folder?.sizeBytes ?? 0) - (a.folder?.sizeBytes ?? 0))
    .map(({ nodeId }) => nodeId);
  const ordered = [...new Set([...(volume.data?.nodeId ? [volume.data.nodeId] : []), ...ids])];
  const [target, ...sources] = ordered.flatMap((id) => view.nodes.get(id) ?? []);
  const reason =
    whyBusy(view, [volume]) ??
    (sources.length === 0 ? 'it has no directories on several nodes' : undefined) ??
    (volume.copies.some(({ folder }) => folder?.hasDriver)
      ? 'it has mount options or a plugin'
      : undefined) ??
    ordered.map((id) => whyUnable(view, id)).find(Boolean) ??
    whyInUse(view, volume);
  if (reason === undefined && target !== undefined) return { target, sources };
  throw refused(`cannot merge volume ${name}: ${reason}`);
}

function whyUnable(view: StoreView, id: NodeId): string | undefined {
  const loss = lossOf(view, id);
  return (
    loss && `${loss}: bring it back, or give up its directory with "shoal volume rm --force --node NODE"`
  );
}

function whyInUse(view: StoreView, { id, users }: Volume): string | undefined {
  const specs = users
    .filter(({ serviceId }) =>
      tasksByVolume(view, serviceId)
        .get(id)
        ?.some((task) => !isOver(task)),
    )
    .flatMap(({ serviceId }) => view.services.get(serviceId)?.spec ?? []);
  if (specs.length === 0) return undefined;
  const scalable = specs.filter(({ mode }) => mode.kind === 'replicated').map(({ name }) => `${name}=0`);
  const others = specs.filter(({ mode }) => mode.kind !== 'replicated');
  const steps = [
    ...(scalable.length > 0 ? [`run "shoal service scale ${scalable.join(' ')}"`] : []),
    ...others.map(({ name, mode }) => (isJob(mode) ? `wait for job ${name}` : `remove service ${name}`)),
  ];
  return `tasks use it. First ${steps.join(', and ')}; after the merge, "shoal deploy" starts them again`;
}
