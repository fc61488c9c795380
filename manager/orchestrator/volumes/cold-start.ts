import { isOlderEngine } from '#proto/types/version.ts';
import type { StandbyCopy, Volume } from '#proto/types/volumes/volume.ts';
import type { Update } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import { hasData, type Placed } from './operations/begin.ts';
import { nodeLossPolicyOf } from './operations/lost-nodes.ts';
import { lossOf } from './operations/nodes.ts';
import { put, type VolumeRow } from './operations/operation.ts';

/* What managers cannot know after a time without a quorum, as after a power cut of all servers. Nodes' reports end these doubts. */

/** Earlier releases do not report the mark of a standby copy. */
const MARKS_RELEASE = '0.7.0';

/** Returns the leader's first write after a cold start. */
export function coldStartUpdate(view: StoreView): Update {
  const changed = [...view.volumes.all()].filter(hasData).flatMap((volume) => {
    const doubts = { ...heldDataOf(view, volume), ...awaitedCopyOf(view, volume) };
    return Object.keys(doubts).length > 0 ? { ...volume, ...doubts } : [];
  });
  return {
    expects: changed.map(({ id, version }) => ({ table: 'volume', id, version })),
    changes: changed.map(put),
  };
}

/** A node that is still silent may only be slow to boot. */
function heldDataOf(view: StoreView, volume: Placed): Pick<Volume, 'data'> {
  const { action } = nodeLossPolicyOf(view, volume);
  const mayLoseWrites = action === 'standby' || action === 'restore';
  return mayLoseWrites && !volume.data.isHeldBack ? { data: { ...volume.data, isHeldBack: true } } : {};
}

/** A snapshot of the only manager takes its record of the newest mark back, too. Only the standby node then knows better. */
function awaitedCopyOf(view: StoreView, { data, standby }: Placed): Pick<Volume, 'standby'> {
  if (!standby?.mark || standby.isAwaited || lossOf(view, standby.nodeId) !== undefined) return {};
  const isOnlyManager = [...view.nodes.managers.all()].map(({ id }) => id).join() === data.nodeId;
  const version = view.nodes.get(standby.nodeId)?.description?.engine.version ?? '';
  return isOnlyManager && !isOlderEngine(version, MARKS_RELEASE)
    ? { standby: { ...standby, isAwaited: true } }
    : {};
}

export function unawaited({ isAwaited: _, ...standby }: StandbyCopy): StandbyCopy {
  return standby;
}

/** Returns the row without the wait for a standby node that is down: the loss of a copy must stop no database. */
export function withoutLostWitness(view: StoreView, volume: Volume): VolumeRow | undefined {
  const { standby } = volume;
  return standby?.isAwaited && lossOf(view, standby.nodeId)
    ? { ...volume, standby: unawaited(standby) }
    : undefined;
}
