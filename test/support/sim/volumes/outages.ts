import type { NodeId } from '#proto/types/ids.ts';
import type { SimCluster } from '../cluster/cluster.ts';
import type { SimNode } from '../cluster/node.ts';

const LOOK_EVERY_MS = 1_000;
/** A node that is back needs a broken call to time out, a pause, and a new session. */
const RETURN_MS = 25_000;

/** Knows which nodes the simulation has taken away. It never asks the managers for their opinion. */
export class Outages {
  readonly #cluster: SimCluster;
  readonly #lostAtMs = new Map<NodeId, number>();
  readonly #absentAtMs = new Map<NodeId, number>();

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.#watch();
  }

  /** Whether a node has vanished unannounced, is out of the managers' reach, or has a dead disk; or has only just returned. */
  isLost(id: NodeId): boolean {
    const node = this.#cluster.nodes.find((each) => each.id === id);
    return node === undefined || this.#isLostNow(node) || this.#isRecent(this.#lostAtMs.get(id));
  }

  /** Like `isLost`, and also after an announcement. */
  isAway(id: NodeId): boolean {
    return this.isLost(id) || this.#isRecent(this.#absentAtMs.get(id));
  }

  #isRecent(atMs: number | undefined): boolean {
    return atMs !== undefined && this.#cluster.group.time.nowMs - atMs <= RETURN_MS;
  }

  #watch(): void {
    const { time } = this.#cluster.group;
    for (const node of this.#cluster.nodes) {
      if (node.hasAnnounced) {
        this.#absentAtMs.set(node.id, time.nowMs);
        this.#lostAtMs.delete(node.id);
      }
      if (this.#isLostNow(node)) this.#lostAtMs.set(node.id, time.nowMs);
    }
    time.after(LOOK_EVERY_MS, () => this.#watch());
  }

  #isLostNow(node: SimNode): boolean {
    if (node.hasDeadDisk) return true;
    if (node.hasAnnounced) return false;
    const { time, network } = this.#cluster.group;
    if (node.daemon === undefined || node.daemon.heldUntilMs > time.nowMs) return true;
    const leader = this.#cluster.group.leader()?.raftAddr;
    // Without a leader, a node that was lost cannot report its return.
    if (leader === undefined) return this.#isRecent(this.#lostAtMs.get(node.id));
    return network.isCut(node.machine, leader) || network.isCut(leader, node.machine);
  }
}
