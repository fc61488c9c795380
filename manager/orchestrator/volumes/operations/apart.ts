import type { NodeId } from '#proto/types/ids.ts';
import { isJob } from '#proto/types/specs.ts';
import { dataFolderOf } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { NodeChoice } from '#scheduler/choose-node.ts';
import type { CountedNodes } from '#scheduler/node-loads.ts';
import type { StoreView } from '../../../store/view.ts';
import { nodeNameOf } from '../../slots.ts';
import { boundVolumesOf } from '../bindings.ts';
import { hasLiveData, type Placed } from './begin.ts';
import { groupOf, nextTasksOf } from './group.ts';
import { whyUnsuitable } from './target.ts';

/* Brings the volumes of a task together, as when a new service mounts those of two others. */

/**
 * Returns why a volume has to be on one node with another; undefined if there is none elsewhere. Jobs do not count: two of
 * them could pull a volume back and forth with every run.
 */
export function reasonToJoin(view: StoreView, volume: Placed): string | undefined {
  for (const task of nextTasksOf(view, [volume])) {
    const spec = view.services.get(task.serviceId)?.spec;
    const other = boundVolumesOf(view, task).find(
      (each): each is Placed => hasLiveData(view, each) && each.data?.nodeId !== volume.data.nodeId,
    );
    if (other === undefined || spec === undefined || isJob(spec.mode)) continue;
    if (groupOf(view, volume).some(wasReplaced)) return undefined;
    return `service ${spec.name} also needs volume ${other.id}, which is on node ${nodeNameOf(view.nodes, other.data.nodeId)}`;
  }
  return undefined;
}

/** Restored or emptied data may not match the other volumes of its task. Only the operator can tell. */
function wasReplaced({ data, outcomes }: Volume): boolean {
  return data?.movedFrom === undefined && outcomes.some(({ kind }) => kind === 'restore' || kind === 'reset');
}

/** Among the nodes of these volumes that suit all their tasks, returns the one with most of the data. */
export function meetingNodeOf(
  view: StoreView,
  usage: CountedNodes,
  group: readonly Volume[],
  live: readonly Placed[],
): NodeChoice {
  const bytes = new Map<NodeId, number>();
  for (const volume of live) {
    const { nodeId } = volume.data;
    bytes.set(nodeId, (bytes.get(nodeId) ?? 0) + (dataFolderOf(volume)?.sizeBytes ?? 0));
  }
  const reasons: string[] = [];
  for (const [nodeId] of [...bytes].sort(([, a], [, b]) => b - a)) {
    const reason = whyUnsuitable(view, usage, group, nodeId);
    if (reason === undefined) return { nodeId };
    reasons.push(reason);
  }
  return { reason: reasons.join('; ') };
}
