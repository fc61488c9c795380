import type { UpdateStatus } from '#proto/types/objects.ts';
import { majorOperationOf } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { ServiceState } from '../../service-state.ts';
import { nodeNameOf } from '../../slots.ts';
import { outdatedSlots } from '../../update-progress.ts';
import { obstacleOf } from './automatic.ts';
import { lossOf } from './nodes.ts';
import { type OperationContext, outcomeOf } from './operation.ts';

/** The move of a volume that an update waits for, because the new placement excludes the volume's node. */
export interface AwaitedMove {
  /** What the update waits for, or why it fails. */
  readonly message: string;
  /** When the update has failed: 0 if the move has failed, Infinity while it is under way, however long it takes. */
  readonly failsAtMs: number;
}

/** Returns the move that is in the worst state; undefined if the update waits for none. */
export function awaitedMoveOf(
  state: ServiceState,
  status: UpdateStatus,
  context: OperationContext,
): AwaitedMove | undefined {
  if (!state.hasVolumes) return undefined;
  const moves = outdatedSlots(state)
    .filter(({ key }) => state.awaitsMove(key))
    .flatMap(({ key }) => state.volumesOf(key))
    .flatMap((volume) => moveOf(state, status, volume, context) ?? []);
  const first = Math.min(...moves.map(({ failsAtMs }) => failsAtMs));
  return moves.find(({ failsAtMs }) => failsAtMs === first);
}

function moveOf(
  state: ServiceState,
  status: UpdateStatus,
  volume: Volume,
  context: OperationContext,
): AwaitedMove | undefined {
  const { view } = state;
  const [{ id, data }, operation] = [volume, majorOperationOf(volume)];
  const never = Number.POSITIVE_INFINITY;
  if (operation?.kind === 'move')
    return {
      message: `volume ${id} moves to node ${nodeNameOf(view.nodes, operation.nodeId)}`,
      failsAtMs: never,
    };
  const last = outcomeOf(volume, 'move');
  if (last !== undefined && last.failures > 0 && last.startedAtMs >= status.startedAtMs)
    return { message: `the move of volume ${id} failed: ${last.error}`, failsAtMs: 0 };
  if (operation !== undefined)
    return { message: `volume ${id} moves after its ${operation.kind}`, failsAtMs: never };
  const deadlineMs = state.deadlineOf(status.startedAtMs);
  const obstacle = obstacleOf(view, volume, context);
  if (obstacle !== undefined)
    return { message: obstacle.reason, failsAtMs: obstacle.isLasting ? deadlineMs : never };
  const loss = data?.nodeId && lossOf(view, data.nodeId);
  return loss ? { message: `volume ${id} cannot move: ${loss}`, failsAtMs: deadlineMs } : undefined;
}
