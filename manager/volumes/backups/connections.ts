import { MINUTE_MS } from '#proto/base/duration.ts';
import type { NodeId } from '#proto/types/ids.ts';
import {
  connectionsOfRun,
  RUNS_RENEWED_MS,
  type StorageRun,
  serverOf,
} from '#proto/types/volumes/connections.ts';
import type { OperationPhase } from '#proto/types/volumes/phases.ts';
import { isDone, isOperating, put } from '../../orchestrator/volumes/operations/operation.ts';
import type { Change, Expectation } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';

/** All runs of one node. */
export interface NodeRuns {
  readonly nodeId: NodeId;
  readonly runs: readonly StorageRun[];
}

interface Terms {
  /** The leader's Raft term. */
  readonly term: number;
  readonly connectionsMax: number;
  /** By the monotonic clock. */
  readonly nowMs: number;
}

interface Entry {
  readonly nodeId: NodeId;
  readonly seenAtMs: number;
  run: StorageRun;
}

/** After this silence, a node's connections go to others. */
const EXPIRY_MS = 30_000;
/** A new leader first hears from the runs that the former one has admitted. */
const LEARNING_MS = 2 * RUNS_RENEWED_MS;

/** The runs of restic in the whole cluster, in the leader's memory. See proto/types/volumes/connections.ts. */
export class ConnectionQueue {
  /** In order of arrival. */
  readonly #entries = new Map<string, Entry>();
  #leading: Terms | undefined;

  /** Replaces the runs of a node, and returns them with their connections. */
  share({ nodeId, runs }: NodeRuns, terms: Terms): StorageRun[] {
    const { term, nowMs, connectionsMax } = terms;
    if (this.#leading?.term !== term) {
      this.#leading = terms;
      this.#entries.clear();
    }
    const own = new Map(runs.map((run) => [`${nodeId} ${run.id}`, { nodeId, run, seenAtMs: nowMs }]));
    for (const [key, entry] of this.#entries)
      if (entry.nodeId === nodeId ? !own.has(key) : nowMs - entry.seenAtMs > EXPIRY_MS)
        this.#entries.delete(key);
    for (const [key, entry] of own) this.#entries.set(key, entry);
    if (nowMs - this.#leading.nowMs >= LEARNING_MS)
      for (const queue of Map.groupBy(this.#entries.values(), ({ run }) => serverOf(run.repository)).values())
        admit(queue, connectionsMax);
    return Array.from(own.values(), ({ run }) => run);
  }
}

/** Transfers leave room for one brief run, so that listing backups does not wait for hours. One transfer may always run. */
function admit(queue: readonly Entry[], connectionsMax: number): void {
  const used = { all: 0, byTransfers: 0 };
  const count = ({ connections, isBrief }: StorageRun): void => {
    used.all += connections;
    if (!isBrief) used.byTransfers += connections;
  };
  for (const { run } of queue) count(run);
  for (const entry of queue.filter(({ run }) => run.connections === 0)) {
    const connections = connectionsOfRun(entry.run.repository, connectionsMax);
    if (used.all + connections > connectionsMax) return;
    const leavesRoom = used.byTransfers === 0 || used.byTransfers + 2 * connections <= connectionsMax;
    if (!entry.run.isBrief && !leavesRoom) continue;
    entry.run = { ...entry.run, connections };
    count(entry.run);
  }
}

const PHASES_WITH_RESTIC: readonly OperationPhase[] = [
  'prepare',
  'upload',
  'download',
  'download-base',
  'roll-forward',
];
const EXTENDED_EVERY_MS = 10 * MINUTE_MS;

/** Returns the write that counts a node's waiting as progress of its backups and restores, so that they do not time out. */
export function withWaitingAsProgress(
  { volumes }: StoreView,
  nodeId: NodeId,
  nowMs: number,
): { readonly expects: Expectation[]; readonly changes: Change[] } {
  const silent = volumes
    .byNode(nodeId)
    .filter(isOperating)
    .filter((volume) => {
      const { step, stepAtMs, progressAtMs = stepAtMs, nodeId: workerId } = volume.operation;
      const usesRestic = workerId === nodeId && PHASES_WITH_RESTIC.includes(step) && !isDone(volume);
      return usesRestic && nowMs - progressAtMs >= EXTENDED_EVERY_MS;
    });
  return {
    expects: silent.map(({ id, version }) => ({ table: 'volume', id, version })),
    changes: silent.map((volume) =>
      put({ ...volume, operation: { ...volume.operation, progressAtMs: nowMs } }),
    ),
  };
}
