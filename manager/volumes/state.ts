import type { VolumeStateWord, VolumeView } from '#proto/api/volumes.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { dataFolderOf } from '#proto/types/volumes/rules.ts';
import type { OperationKind, Volume, VolumeData } from '#proto/types/volumes/volume.ts';
import { nodeNameOf } from '../orchestrator/slots.ts';
import { dataLossOf, lossOf } from '../orchestrator/volumes/operations/nodes.ts';
import { majorOutcomesOf } from '../orchestrator/volumes/operations/operation.ts';
import { whyNotGivenUp } from '../orchestrator/volumes/operations/serving.ts';
import { whyOutdated } from '../orchestrator/volumes/outdated.ts';
import { waysOutOf } from '../orchestrator/volumes/recovery.ts';
import { isSplit } from '../orchestrator/volumes/sharing.ts';
import type { StoreView } from '../store/view.ts';

type State = Pick<VolumeView, 'State' | 'Message'>;

const OPERATING: Readonly<Record<OperationKind, VolumeStateWord | undefined>> = {
  standby: undefined,
  failover: 'failing over',
  move: 'moving',
  backup: 'backing up',
  restore: 'restoring',
  reset: 'resetting',
  remove: 'removing',
};

/** Returns the state of a volume in a word, and what the operator has to know of it. */
export function stateOf(view: StoreView, volume: Volume, nowMs: number): State {
  const { data, operation } = volume;
  const State = operation && !operation.sparesData ? OPERATING[operation.kind] : undefined;
  if (State !== undefined) return { State };
  return data
    ? stateOfData(view, volume, data, nowMs)
    : { State: 'per node', Message: whyNotFollowed(view, volume) };
}

function stateOfData(view: StoreView, volume: Volume, { state, nodeId }: VolumeData, nowMs: number): State {
  if (state === 'new' || nodeId === undefined) return { State: 'new' };
  const waysOut = (): string => waysOutOf(view, volume);
  const serving = whyNotGivenUp(view, [volume], nowMs);
  if (serving !== undefined) return { State: 'node down', Message: serving };
  const loss = lossOf(view, nodeId);
  if (loss !== undefined) return { State: 'node down', Message: `${loss}: bring it back, or ${waysOut()}` };
  const failure = dataLossOf(view, nodeId);
  if (failure !== undefined) return { State: 'missing', Message: `${failure}: repair it, or ${waysOut()}` };
  const outdated = whyOutdated(view, volume);
  if (outdated !== undefined) return { State: 'outdated', Message: outdated };
  if (state === 'found' || dataFolderOf(volume) !== undefined || isJustCommitted(volume, nowMs))
    return { State: state };
  const found = `node ${nodeNameOf(view.nodes, nodeId)} has no directory with this generation of the data`;
  return { State: 'missing', Message: `${found}: put the directory back, or ${waysOut()}` };
}

/** Whether a move, failover or restore has ended so recently that the node may not have reported its new folder yet. */
function isJustCommitted(volume: Volume, nowMs: number): boolean {
  const { kind, error, endedAtMs = 0 } = majorOutcomesOf(volume).at(-1) ?? {};
  return (
    (kind === 'move' || kind === 'failover' || kind === 'restore') &&
    error === undefined &&
    nowMs - endedAtMs < REPORT_MS_MAX
  );
}

const REPORT_MS_MAX = 10_000;

function whyNotFollowed(view: StoreView, volume: Volume): string {
  if (!volumeSettingsOf(volume).follows) return 'it has the label shoal.volume.follow=false';
  if (volume.copies.some(({ folder }) => folder?.hasDriver))
    return 'a node has a volume of this name with mount options or a plugin';
  const specs = volume.users.flatMap(({ serviceId }) => view.services.get(serviceId)?.spec ?? []);
  if (isSplit(view, volume))
    return `several nodes have a directory: "shoal volume merge ${volume.id}" makes them one`;
  const replicated = specs.find(({ mode }) => mode.kind === 'replicated' && mode.replicas > 1);
  if (replicated !== undefined)
    return `service ${replicated.name} has several replicas: add {{.Task.Slot}} to the volume's name to give each its own data`;
  const other = specs.find(({ mode }) => mode.kind !== 'replicated');
  if (other !== undefined)
    return `${other.name} is ${other.mode.kind === 'global' ? 'a global service' : 'a job'}, which uses the directory of each node`;
  return specs.length === 0 ? 'no service uses it' : 'no task has been placed on it yet';
}
