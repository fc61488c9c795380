import type { NodeId } from '#proto/types/ids.ts';
import { withStoredPhase } from '#proto/types/volumes/phases.ts';
import { isSameStamp } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { countedUsage } from '../../leader/usage-counters.ts';
import { awaitsRelocation, obstacleOf } from '../../orchestrator/volumes/operations/automatic.ts';
import { rowOf } from '../../orchestrator/volumes/records.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';

/** Returns what nodes would report of all volumes if stamping a folder, and each phase of an operation, succeeded at once. */
export function volumeReports(view: StoreView): Change[] {
  const reports = (id: NodeId | undefined): boolean =>
    id !== undefined && view.nodes.get(id)?.status.state === 'ready';
  return [...view.volumes.all()].flatMap((volume): Change[] => {
    const change =
      (reports(volume.operation?.nodeId) ? phaseDone(volume) : undefined) ??
      (reports(volume.data?.nodeId) ? folderStamped(volume) : undefined);
    return change === undefined ? [] : [{ kind: 'putVolume', volume: { ...rowOf(volume), ...change } }];
  });
}

function phaseDone({ operation }: Volume): Pick<Volume, 'operation'> | undefined {
  if (operation === undefined || operation.step === 'stop') return undefined;
  const { id: operationId, step, status } = withStoredPhase(operation);
  if (status?.step === step && status.isDone) return undefined;
  return {
    operation: { ...operation, status: { operationId, step, isDone: true, copiedBytes: 0, totalBytes: 0 } },
  };
}

function folderStamped({ data, copies }: Volume): Pick<Volume, 'copies'> | undefined {
  const { nodeId, stamp, state } = data ?? {};
  if (nodeId === undefined || stamp === undefined || state === 'ready') return undefined;
  const own = copies.find((copy) => copy.nodeId === nodeId);
  if (isSameStamp(own?.folder?.stamp, stamp)) return undefined;
  const stamped = { nodeId, asides: [], ...own, folder: { ...own?.folder, stamp } };
  return {
    copies: [...copies.filter((copy) => copy !== own), stamped].sort((a, b) =>
      a.nodeId < b.nodeId ? -1 : 1,
    ),
  };
}

/** Returns, by name, why volumes cannot leave their nodes at the end of a forecast, although they had no need to before. */
export async function newObstacles(
  before: StoreView,
  after: StoreView,
  nowMs: number,
): Promise<Map<string, string>> {
  const awaits = (view: StoreView, name: string): boolean => {
    const volume = view.volumes.get(name);
    return volume !== undefined && awaitsRelocation(view, volume);
  };
  const stuck = [...after.volumes.all()].filter(({ id }) => awaits(after, id) && !awaits(before, id));
  if (stuck.length === 0) return new Map();
  const context = { usage: await countedUsage(after), nowMs };
  const reasons = stuck.map((volume) => [volume.id, obstacleOf(after, volume, context)?.reason] as const);
  return new Map(
    reasons.flatMap(([name, reason]) => (reason === undefined ? [] : [[name, reason] as const])),
  );
}
