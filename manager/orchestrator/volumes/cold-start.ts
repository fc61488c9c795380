import type { Update } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import { withCopyCheck } from './copy-check.ts';
import { hasData, type Placed } from './operations/begin.ts';
import { nodeLossPolicyOf } from './operations/lost-nodes.ts';
import { put } from './operations/operation.ts';

/* What managers cannot know after a time without a quorum, as after a power cut of all servers. Nodes' reports end these doubts. */

/** Returns the leader's first write after a cold start. */
export function coldStartUpdate(view: StoreView, nowMs: number): Update {
  const changed = [...view.volumes.all()].filter(hasData).flatMap((volume) => {
    const data = withCopyCheck(view, { ...volume, data: heldDataOf(view, volume) }, nowMs);
    return data === volume.data ? [] : { ...volume, data };
  });
  return {
    expects: changed.map(({ id, version }) => ({ table: 'volume', id, version })),
    changes: changed.map(put),
  };
}

/** A node that is still silent may only be slow to boot. */
function heldDataOf(view: StoreView, volume: Placed): Placed['data'] {
  const { action } = nodeLossPolicyOf(view, volume);
  const mayLoseWrites = action === 'standby' || action === 'restore';
  return mayLoseWrites && !volume.data.isHeldBack ? { ...volume.data, isHeldBack: true } : volume.data;
}
