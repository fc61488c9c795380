import type { Service } from '#proto/types/objects.ts';
import type { StoreView } from '../../store/view.ts';
import { whyHeldBack } from './operations/absences.ts';
import { nodeLossPolicyOf } from './operations/lost-nodes.ts';
import { dataLossOf } from './operations/nodes.ts';

/* Users stop a database before they work on its server, and then expect to lose nothing. */

const REPLACEMENTS = { standby: 'its standby copy', restore: 'its last backup', empty: 'an empty directory' };

/** Returns what the start of a stopped service can cost. The data of a lost node is only replaced when a task needs it. */
export function lossesOfStart(view: StoreView, service: Service): string[] {
  if (!service.stopped) return [];
  return view.volumes.byService(service.id).flatMap((volume) => {
    const loss = volume.data?.nodeId && dataLossOf(view, volume.data.nodeId);
    const { action } = nodeLossPolicyOf(view, volume);
    if (!loss || action === 'wait' || (action !== 'empty' && whyHeldBack(view, volume))) return [];
    const effect = `${loss}, so the start replaces volume ${volume.id} by ${REPLACEMENTS[action]}`;
    if (action === 'standby' && volume.standby === undefined) return [];
    return `${effect}, which can lose writes. To keep them, bring the node back first`;
  });
}
