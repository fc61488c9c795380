import type { Revision } from '#proto/types/objects.ts';
import { followsCompose } from '#proto/types/settings/read.ts';
import { isWrittenVolume } from '#proto/types/specs.ts';
import { hostFoldersIn } from '#proto/types/volumes/host-folders.ts';
import { oomScoreAdjOf } from '../../core/containers/oom-order.ts';

/** Returns the oom_score_adj of a task: that of its spec, or else Shoal's for a task of `shoal deploy`. */
export function taskOomScoreAdjOf({
  task,
  serviceLabels,
}: Pick<Revision, 'task' | 'serviceLabels'>): number | undefined {
  const { oomScoreAdj, mounts = [] } = task.container;
  if (oomScoreAdj !== undefined || !followsCompose({ labels: serviceLabels })) return oomScoreAdj;
  const writesData = mounts.some(isWrittenVolume) || hostFoldersIn(mounts).some(({ writes }) => writes);
  return oomScoreAdjOf(writesData ? 'task with data' : 'stateless task');
}
