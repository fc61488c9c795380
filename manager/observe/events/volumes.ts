import type { NodeId } from '#proto/types/ids.ts';
import { majorOperationOf } from '#proto/types/volumes/rules.ts';
import type { OperationKind, VolumeOutcome } from '#proto/types/volumes/volume.ts';
import { nodeNameOf } from '../../orchestrator/slots.ts';
import type { RowEvent, StoreView } from '../../store/view.ts';

/** An event of type `volume`. The filter `event=move` matches all actions that start with `move:`. */
export interface VolumeEvent {
  readonly type: 'volume';
  readonly action: `${OperationKind}: ${'started' | 'completed' | 'failed' | 'cancelled'}`;
  readonly id: string;
  readonly attributes: Readonly<Record<string, string>>;
}

/** Returns an event for each operation that a change of a volume's row has ended or begun. */
export function volumeEvents({ id, row, previous }: RowEvent<'volume'>, view: StoreView): VolumeEvent[] {
  const event = (
    action: VolumeEvent['action'],
    nodeId: NodeId,
    more: Record<string, string>,
  ): VolumeEvent => {
    return {
      type: 'volume',
      action,
      id,
      attributes: { name: id, node: nodeNameOf(view.nodes, nodeId), ...more },
    };
  };
  const last = previous?.operation;
  // The row goes in the same transaction as the last of its folders.
  if (row === undefined) return last?.kind === 'remove' ? [event('remove: completed', last.nodeId, {})] : [];
  const isNew = (outcome: VolumeOutcome): boolean =>
    !previous?.outcomes.some((each) => each.id === outcome.id);
  const events = row.outcomes
    .filter((each) => isNew(each) && (each.kind !== 'standby' || each.failures > 0))
    .map((outcome) => {
      const { kind, nodeId, error } = outcome;
      return event(`${kind}: ${resultOf(outcome)}`, nodeId, error === undefined ? {} : { error });
    });
  const operation = majorOperationOf(row);
  if (operation === undefined || operation.id === last?.id) return events;
  return [...events, event(`${operation.kind}: started`, operation.nodeId, { reason: operation.reason })];
}

function resultOf({ error, failures }: VolumeOutcome): 'completed' | 'failed' | 'cancelled' {
  if (error === undefined) return 'completed';
  return failures > 0 ? 'failed' : 'cancelled';
}
