import { type Absence, absenceOf } from '#proto/types/conditions.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import { isRebooting } from '#proto/types/reboot.ts';
import { dataFolderOf } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { nodeNameOf } from '../../slots.ts';
import { rejoinedCopyOf } from '../data.ts';
import { waysOutOf } from '../recovery.ts';
import type { Placed } from './begin.ts';
import { hasLiveData } from './begin.ts';
import { dataLossOf, hasFailedDisk } from './nodes.ts';
import type { VolumeRow } from './operation.ts';
import { settingsOfVolume } from './operation.ts';

/* A node that has announced its absence still has its data, so the leader does not replace that by an older copy. */

const PAST: Readonly<Record<Absence, string>> = {
  ShuttingDown: 'it was shut down in good order, and has all the data. Start it',
  LeavingSwarm: 'it has left the swarm in good order, and has all the data. Join it again',
  DaemonStopped: 'only its daemon was stopped, so its tasks may still run. Start the daemon',
};

/** Without a standby copy, as just after another node's reboot, more would take longer than most reboots. */
const UNCOPIED_BYTES_MAX = 4 * 1024 ** 3;

/** Returns the absence of the node that has a volume's data, unless its disk has failed. */
function absenceAt(view: StoreView, { data }: VolumeRow): Absence | undefined {
  return hasFailedDisk(view, data?.nodeId)
    ? undefined
    : absenceOf(data?.nodeId && view.nodes.get(data.nodeId));
}

/** Returns why the leader waits for a volume's node, and the ways out; undefined if that has announced nothing. */
export function whyHeldBack(view: StoreView, volume: VolumeRow): string | undefined {
  const absence = absenceAt(view, volume);
  return absence && `${PAST[absence]}; or give up the last writes, and ${waysOutOf(view, volume)}`;
}

/**
 * Whether a volume must do without lease and automatic failover for now. That also holds while announced absences cost the
 * quorum: the servers that shut down next cannot announce it, and the slowest to boot would lose its data.
 */
export function isFailoverSuspended(view: StoreView, volume: Volume): boolean {
  return absenceAt(view, volume) !== undefined || (hasLiveData(view, volume) && isQuorumDeparting(view));
}

/** Returns the row with its automatic restore held back, for the same reason; undefined if it stays as it is. */
export function withHeldRestore(view: StoreView, volume: Volume): VolumeRow | undefined {
  const { data } = volume;
  if (!data?.nodeId || data.isHeldBack || settingsOfVolume(view, volume).onNodeLoss !== 'restore')
    return undefined;
  return hasLiveData(view, volume) && isQuorumDeparting(view)
    ? { ...volume, data: { ...data, isHeldBack: true } }
    : undefined;
}

export function isQuorumDeparting(view: StoreView): boolean {
  const managers = managersOf(view);
  const staying = managers.filter((node) => node.status.state !== 'down' && absenceOf(node) === undefined);
  return managers.some(absenceOf) && staying.length <= managers.length / 2;
}

/** Returns the managers whose loss alone ends the quorum. */
export function vitalManagersOf(view: StoreView): NodeId[] {
  const managers = managersOf(view);
  return managers.length > 2 ? [] : managers.map(({ id }) => id);
}

function managersOf({ nodes }: StoreView): Node[] {
  return [...nodes.managers.all()];
}

/** Returns why data that asks for a failover moves before its node goes. The standby copy makes that move short. */
export function reasonToHandOver(view: StoreView, volume: Placed): string | undefined {
  const { nodeId } = volume.data;
  const isQuick =
    volume.standby !== undefined || (dataFolderOf(volume)?.sizeBytes ?? 0) <= UNCOPIED_BYTES_MAX;
  const absence = isQuick ? absenceAt(view, volume) : undefined;
  if (absence === undefined || absence === 'DaemonStopped' || isRebooting(view.nodes.get(nodeId)))
    return undefined;
  const isUsed = volume.users.some(({ isBound }) => isBound);
  if (!isUsed || settingsOfVolume(view, volume).onNodeLoss !== 'standby') return undefined;
  const name = nodeNameOf(view.nodes, nodeId);
  if (absence === 'ShuttingDown') return `node ${name} shuts down`;
  const [manager, second] = managersOf(view);
  // The swarm ends with its last manager.
  return manager?.id === nodeId && second === undefined ? undefined : `node ${name} leaves the swarm`;
}

/** Returns the remedy if a ready node has the data of one of these volumes under another id; undefined otherwise. */
export function whyRejoined(view: StoreView, volumes: readonly Volume[]): string | undefined {
  for (const volume of volumes) {
    const nodeId = rejoinedCopyOf(volume, { countsUnmeasured: true })?.nodeId;
    if (nodeId !== undefined && dataLossOf(view, nodeId) === undefined)
      return `its machine has joined again as ${nodeNameOf(view.nodes, nodeId)}, and has the data: "shoal node rm --force ${volume.data?.nodeId}" continues with that`;
  }
  return undefined;
}
