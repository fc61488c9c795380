import { assert } from '#proto/base/assert.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Stored } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { volumeSettingsOf, withSwarmDefaults } from '#proto/types/settings/read.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { nextPhaseOf, PHASES } from '#proto/types/volumes/phases.ts';
import type {
  OperationBase,
  OperationControl,
  OperationKind,
  OperationStatus,
  OperationWork,
  Replacement,
  StandbyCopy,
  Volume,
  VolumeData,
  VolumeOperation,
  VolumeOutcome,
  VolumeStamp,
} from '#proto/types/volumes/volume.ts';
import type { CountedNodes } from '#scheduler/node-loads.ts';
import type { ChangeOf } from '../../../store/changes.ts';
import type { StoreView } from '../../../store/view.ts';
import { rowOf } from '../records.ts';

/* The changes of a volume's row when an operation begins, reaches another phase, and ends. */

export type VolumeRow = Omit<Volume, keyof Stored>;
export type PutVolume = ChangeOf<'putVolume'>;
export type Operating = Volume & { readonly operation: VolumeOperation };

export interface OperationContext {
  readonly nowMs: number;
  readonly usage: CountedNodes;
}

/** An operation without the fields that change from phase to phase. */
export type NewOperation = Omit<OperationBase, 'startedAtMs' | 'stepAtMs'> &
  Pick<OperationControl, 'isAutomatic' | 'isForced'> &
  OperationWork;

export function isOperating(volume: Volume): volume is Operating {
  return volume.operation !== undefined;
}

/** Whether an operation puts other files in the place of the data, and so does not need the data's node. */
export function replacesData(kind: OperationKind | undefined): kind is Replacement['kind'] {
  return kind === 'failover' || kind === 'restore' || kind === 'reset';
}

export function unfenced({ isFenced: _, ...copy }: StandbyCopy): StandbyCopy {
  return copy;
}

/** Returns the outcomes of a volume without that of its standby copy, which is renewed all the time. */
export function majorOutcomesOf({ outcomes }: Pick<Volume, 'outcomes'>): VolumeOutcome[] {
  return outcomes.filter(({ kind }) => kind !== 'standby');
}

export function put(volume: VolumeRow): PutVolume {
  return { kind: 'putVolume', volume: rowOf(volume as Volume) };
}

/**
 * Returns the id for an operation that these volumes begin together. The store's version also grows while a name has no
 * row; the outcomes matter if another operation has ended in the same pass.
 */
export function nextOperationId(view: StoreView, volumes: readonly VolumeRow[]): number {
  return (
    1 +
    Math.max(
      view.version,
      ...volumes.flatMap(({ outcomes, operation }) => [...outcomes, operation].map((each) => each?.id ?? 0)),
    )
  );
}

export function nextGeneration({ uid, generation }: VolumeStamp): VolumeStamp {
  return { uid, generation: generation + 1 };
}

/** Returns the stamp of files that replace the data. A snapshot of the only manager may have forgotten later generations. */
export function replacingStampOf({ stamp, newerCopy }: VolumeData): VolumeStamp {
  return nextGeneration({ ...stamp, generation: Math.max(stamp.generation, newerCopy?.generation ?? 0) });
}

export function begun(volume: VolumeRow, operation: NewOperation, nowMs: number): VolumeRow {
  return { ...volume, operation: { ...operation, startedAtMs: nowMs, stepAtMs: nowMs } };
}

export function atNextPhase<Operation extends VolumeOperation>(
  operation: Operation,
  nowMs: number,
): Operation {
  const { status: _, progressAtMs: _progress, ...kept } = operation;
  const phase = nextPhaseOf(operation);
  assert(phase !== undefined, 'an operation does not go on after its last phase');
  return { ...kept, step: phase, stepAtMs: nowMs } as Operation;
}

/** Returns the operation with a node's report. A report that is outdated or repeated returns the same object. */
export function withStatus(
  operation: VolumeOperation,
  status: OperationStatus,
  nowMs: number,
): VolumeOperation {
  const isCurrent = status.operationId === operation.id && status.step === PHASES[operation.step].stored;
  if (!isCurrent || sameValue(status, operation.status)) return operation;
  return { ...operation, status, progressAtMs: nowMs };
}

/** Whether the operation's node has done the current phase. */
export function isDone({ operation: { id, step, status } }: Operating): boolean {
  return status?.isDone === true && status.operationId === id && status.step === PHASES[step].stored;
}

export function outcomeOf({ outcomes }: VolumeRow, kind: OperationKind): VolumeOutcome | undefined {
  return outcomes.find((outcome) => outcome.kind === kind);
}

export function succeeded(volume: VolumeRow, nowMs: number): VolumeRow {
  return ended(volume, { endedAtMs: nowMs, failures: 0 });
}

const FAILED_NODES_MAX = 8;

export function failed(volume: VolumeRow, error: string, nowMs: number): VolumeRow {
  if (volume.operation === undefined) return volume;
  const { kind, nodeId } = volume.operation;
  const { failures = 0, failedNodeIds: before = [] } = outcomeOf(volume, kind) ?? {};
  const failedNodeIds = [...before.filter((id) => id !== nodeId), nodeId].slice(-FAILED_NODES_MAX);
  return ended(volume, { endedAtMs: nowMs, error, failures: failures + 1, failedNodeIds });
}

/** Ends an operation that is no longer needed. This is no failure: it delays no later operation and pauses no update. */
export function withdrawn(volume: VolumeRow, reason: string, nowMs: number): VolumeRow {
  return ended(volume, { endedAtMs: nowMs, error: `cancelled, because ${reason}`, failures: 0 });
}

function ended(
  { operation, ...volume }: VolumeRow,
  result: Pick<VolumeOutcome, 'endedAtMs' | 'error' | 'failures' | 'failedNodeIds'>,
): VolumeRow {
  if (operation === undefined) return volume;
  const { id, kind, nodeId, startedAtMs, isAutomatic } = operation;
  const outcome = { id, kind, nodeId, startedAtMs, ...(isAutomatic && { isAutomatic }), ...result };
  return { ...volume, outcomes: [...volume.outcomes.filter((each) => each.kind !== kind), outcome] };
}

const RETRY_MS_MAX = 10 * 60_000;

/** Returns when a failed operation is tried again: after `firstMs`, and twice as late after each further failure. */
export function retryAtMs(outcome: VolumeOutcome | undefined, firstMs: number): number {
  if (outcome === undefined || outcome.failures === 0) return 0;
  return outcome.endedAtMs + Math.min(RETRY_MS_MAX, firstMs * 2 ** (outcome.failures - 1));
}

/** Returns the nodes on which operations of this kind have lately failed for one of the volumes, the latest last. */
export function failedNodesOf(volumes: readonly VolumeRow[], kind: OperationKind): NodeId[] {
  return [...new Set(volumes.flatMap((volume) => outcomeOf(volume, kind)?.failedNodeIds ?? []))];
}

/** Returns the labels that are settings of a volume, with those of its tasks' other volumes and the swarm's as defaults. */
export function settingLabelsOf(view: StoreView, { labels, sharedLabels }: VolumeRow): LabelMap {
  return withSwarmDefaults(sharedLabels ? { ...sharedLabels, ...labels } : labels, view.cluster?.spec.labels);
}

export function settingsOfVolume(view: StoreView, volume: VolumeRow): ReturnType<typeof volumeSettingsOf> {
  return volumeSettingsOf({ labels: settingLabelsOf(view, volume) });
}
