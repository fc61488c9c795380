import type { NetworkId, NodeId } from '#proto/types/ids.ts';
import type { StoreView } from '../store/view.ts';
import type { ChangedRow } from './touched.ts';

/**
 * The version of the latest change that concerned each node, also of nodes that have their session elsewhere. In a large
 * cluster most agents got their last message long before the oldest event that the store keeps, but have missed nothing.
 */
export class LatestChanges {
  readonly #versions = new Map<NodeId | NetworkId, number>();
  /** The latest change for all nodes. */
  #allVersion: number;

  /** Nothing is known about changes up to `version`. */
  constructor(version: number) {
    this.#allVersion = version;
  }

  /** Must be called for every log entry; `view` is the store after it. */
  record(rows: readonly ChangedRow[], view: StoreView): void {
    for (const { scope } of rows) {
      if (scope.kind === 'all') this.#allVersion = view.version;
      else this.#versions.set(scope.id, view.version);
    }
    if (this.#versions.size > 2 * (view.nodes.size + view.networks.size)) this.#forgetRemoved(view);
  }

  /** Whether no change after `version` concerned a node on these networks. */
  isCurrent(nodeId: NodeId, networks: readonly NetworkId[], version: number): boolean {
    return (
      this.#allVersion <= version &&
      [nodeId, ...networks].every((id) => (this.#versions.get(id) ?? 0) <= version)
    );
  }

  /** A network is removed after its containers, and their removal has concerned their nodes. */
  #forgetRemoved({ nodes, networks }: StoreView): void {
    for (const id of this.#versions.keys())
      if ((nodes.get(id as NodeId) ?? networks.get(id as NetworkId)) === undefined) this.#versions.delete(id);
  }
}
