import type { NodeId } from '#proto/types/ids.ts';
import type { OperationKind } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import type { OperationContext, PutVolume, VolumeRow } from './operation.ts';
import { isDone, isOperating, type Operating } from './operation.ts';

/** What the leader does by itself about a volume that cannot stay where it is. */
export type Decision =
  | { readonly kind: 'begin'; readonly changes: readonly PutVolume[] }
  /** Nothing can be done until a user changes something. */
  | { readonly kind: 'blocked'; readonly reason: string }
  /** The operation begins later: at this time, or when another has ended. */
  | { readonly kind: 'wait'; readonly reason: string; readonly untilMs?: number };

export interface DecisionContext extends OperationContext {
  readonly transfers: Transfers;
}

/** Moves that leave a node at a time. More would share its disk and network, and each would take longer. */
const MOVES_FROM_NODE_MAX = 2;

const COUNTED: readonly OperationKind[] = ['move', 'restore', 'reset'];

/**
 * Counts the moves and restores that the leader has begun by itself. A node receives one at a time, so that the choice of the
 * next target sees the tasks that the last one has brought.
 */
export class Transfers {
  readonly #view: StoreView;
  readonly #added = new Set<NodeId | undefined>();
  #sources: Map<NodeId, Set<NodeId>> | undefined;

  constructor(view: StoreView) {
    this.#view = view;
  }

  get busyTargets(): NodeId[] {
    return [...this.#sourcesByTarget.keys()];
  }

  isBusySource(id: NodeId): boolean {
    const moves = [...this.#sourcesByTarget.values()].filter((sources) => sources.has(id));
    return moves.length >= MOVES_FROM_NODE_MAX;
  }

  /** A move that waits for a lost replica must not keep that from being restored. */
  isReceiving(id: NodeId): boolean {
    const isCopying = (volume: Operating): boolean => volume.operation.step !== 'receive' || !isDone(volume);
    const moves = this.#view.volumes
      .byNode(id)
      .filter(isOperating)
      .filter(({ operation }) => operation.nodeId === id);
    return this.#added.has(id) || (this.#sourcesByTarget.has(id) && moves.some(isCopying));
  }

  /** Counts an operation that the view does not have yet. */
  add(volume: VolumeRow): void {
    count(this.#sourcesByTarget, volume);
    this.#added.add(volume.operation?.nodeId);
  }

  /** Reads all rows, so it is computed only when a volume has to leave its node. */
  get #sourcesByTarget(): Map<NodeId, Set<NodeId>> {
    if (this.#sources !== undefined) return this.#sources;
    this.#sources = new Map();
    for (const volume of this.#view.volumes.all()) count(this.#sources, volume);
    return this.#sources;
  }
}

function count(sourcesByTarget: Map<NodeId, Set<NodeId>>, { operation, data }: VolumeRow): void {
  if (!operation?.isAutomatic || !COUNTED.includes(operation.kind) || data?.nodeId === undefined) return;
  sourcesByTarget.getOrInsertComputed(operation.nodeId, () => new Set()).add(data.nodeId);
}
