import type { LossView } from '#proto/api/volumes.ts';
import type { Clock } from '#proto/base/clock.ts';
import { Mutex } from '#proto/base/mutex.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { StorageRun } from '#proto/types/volumes/connections.ts';
import { openLossesOf } from '#proto/types/volumes/losses.ts';
import { findNode } from '../control/lookup.ts';
import { countedUsage } from '../leader/usage-counters.ts';
import { keepOlderData } from '../orchestrator/volumes/operations/keep.ts';
import { acknowledged, findLoss } from '../orchestrator/volumes/operations/losses.ts';
import { put } from '../orchestrator/volumes/operations/operation.ts';
import { beginRemove } from '../orchestrator/volumes/operations/remove.ts';
import {
  type AcceptRequest,
  beginBackup,
  beginFailover,
  beginMove,
  beginReset,
  cancelOperation,
  type ForceRequest,
  findVolume,
  type Started,
} from '../orchestrator/volumes/operations/requests.ts';
import type { RestoreItem } from '../orchestrator/volumes/operations/restores.ts';
import { beginRestore } from '../orchestrator/volumes/operations/restores.ts';
import type { Expectation } from '../store/changes.ts';
import { retryOutOfSequence } from '../store/retry.ts';
import type { Store, StoreView } from '../store/view.ts';
import { ConnectionQueue, type NodeRuns, withWaitingAsProgress } from './backups/connections.ts';
import { lossView } from './losses.ts';
import { type NodeReport, planReport } from './reports.ts';
import { planServing, type ServingReport } from './serving.ts';

export interface VolumesModules {
  readonly store: Pick<Store, 'view' | 'update'>;
  readonly mutex: Mutex;
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
}

/** A user's request with a node by its name, its id or the start of its id. */
type OnNode<More> = { readonly node?: string | undefined } & {
  readonly [Key in keyof More]?: More[Key] | undefined;
};

/** A node sends one report at a time. */
const REPORTS_WAITING_MAX = 2_000;

/**
 * Begins operations on volumes, which the leader then continues, and stores what nodes report. Requests throw NOT_FOUND for an
 * unknown volume or node, and FAILED_PRECONDITION with the remedy if they are refused.
 */
export class Volumes {
  readonly #modules: VolumesModules;
  /** Many nodes report the same name at once, and would fail each other's expectations. Users do not wait for this mutex. */
  readonly #reporting: Mutex;
  readonly #connections: ConnectionQueue;

  constructor(
    modules: VolumesModules,
    reporting = new Mutex({ callsMax: REPORTS_WAITING_MAX }),
    connections = new ConnectionQueue(),
  ) {
    this.#connections = connections;
    this.#modules = modules;
    this.#reporting = reporting;
  }

  /** Returns the same operations on the store of one request. */
  through(store: VolumesModules['store']): Volumes {
    return new Volumes({ ...this.#modules, store }, this.#reporting, this.#connections);
  }

  async move(
    name: string,
    request: OnNode<{ bytesPerSecondMax: number; force: boolean }> = {},
  ): Promise<Started> {
    const usage = await countedUsage(this.#modules.store.view());
    return this.#write((view, nowMs) => beginMove(view, name, withNodeId(view, request), { nowMs, usage }));
  }

  backUp(name: string, request: ForceRequest = {}): Promise<Started> {
    return this.#write((view, nowMs) => beginBackup(view, name, { nowMs }, request));
  }

  async failOver(name: string, request: ForceRequest & AcceptRequest = {}): Promise<Started> {
    const usage = await countedUsage(this.#modules.store.view());
    return this.#write((view, nowMs) => beginFailover(view, name, request, { nowMs, usage }));
  }

  /** Continues with the older data with which a node has returned. Returns the names of the volumes. */
  async keep(name: string, request: AcceptRequest): Promise<string[]> {
    const { changes } = await this.#write((view, nowMs) => ({
      changes: keepOlderData(view, name, request, nowMs),
    }));
    return changes.map(({ volume }) => volume.id);
  }

  async restore(items: readonly RestoreItem[], request: OnNode<object> = {}): Promise<Started> {
    const usage = await countedUsage(this.#modules.store.view());
    return this.#write((view, nowMs) =>
      beginRestore(view, { ...withNodeId(view, request), items }, { nowMs, usage }),
    );
  }

  async reset(name: string, request: OnNode<object> = {}): Promise<Started> {
    const usage = await countedUsage(this.#modules.store.view());
    return this.#write((view, nowMs) => beginReset(view, name, withNodeId(view, request), { nowMs, usage }));
  }

  remove(name: string, request: OnNode<{ force: boolean }> = {}): Promise<Started> {
    return this.#write((view, nowMs) => {
      // A copy may be on a node that has left the swarm, and is then listed with the node's id.
      const nodeId = view.volumes.get(name)?.copies.find((copy) => copy.nodeId === request.node)?.nodeId;
      return beginRemove(view, name, nodeId ? { ...request, nodeId } : withNodeId(view, request), { nowMs });
    });
  }

  cancel(name: string): Promise<Started> {
    return this.#write((view, nowMs) => cancelOperation(view, name, { nowMs }));
  }

  /** Acknowledges one loss of a volume, or all. Returns those that were not acknowledged before. */
  async acknowledge(name: string, lossId?: number): Promise<LossView[]> {
    const { shown } = await this.#write((view, nowMs) => {
      const volume = findVolume(view, name);
      const chosen = openLossesOf(lossId === undefined ? volume : { losses: [findLoss(volume, lossId)] });
      return {
        changes: [put({ ...volume, ...acknowledged(volume, (loss) => chosen.includes(loss)) })],
        shown: chosen.map((loss) => lossView(view, volume, loss, nowMs)),
      };
    });
    return shown;
  }

  /** Replaces the copies of a node, and its progress with operations. */
  report(report: NodeReport): Promise<void> {
    const { store, clock } = this.#modules;
    return this.#reporting.run(() =>
      retryOutOfSequence(async () => {
        const update = planReport(store.view(), report, clock.wallMs());
        if (update.changes.length > 0) await store.update(update);
      }),
    );
  }

  /** Records that the tasks of these volumes serve without their daemon. */
  reportServing(report: ServingReport): Promise<void> {
    const { store, clock } = this.#modules;
    return retryOutOfSequence(async () => {
      const update = planServing(store.view(), report, clock.wallMs());
      if (update.changes.length > 0) await store.update(update);
    });
  }

  /** Replaces a node's runs of restic, and returns them with the connections that they may open. */
  async shareConnections(request: NodeRuns, term: number): Promise<StorageRun[]> {
    const { store, clock } = this.#modules;
    const connectionsMax = swarmSettingsOf(store.view().cluster?.spec).backupConnectionsMax;
    const runs = this.#connections.share(request, { term, connectionsMax, nowMs: clock.monotonicMs() });
    if (runs.some(({ connections }) => connections === 0))
      await retryOutOfSequence(async () => {
        const update = withWaitingAsProgress(store.view(), request.nodeId, Math.floor(clock.wallMs()));
        if (update.changes.length > 0) await store.update(update);
      });
    return runs;
  }

  #write<Planned extends Pick<Started, 'changes'>>(
    plan: (view: StoreView, nowMs: number) => Planned,
  ): Promise<Planned> {
    const { store, mutex, clock } = this.#modules;
    return mutex.run(() =>
      retryOutOfSequence(async () => {
        const view = store.view();
        const started = plan(view, Math.floor(clock.wallMs()));
        const expects = started.changes.map(({ volume: { id } }): Expectation => {
          return { table: 'volume', id, version: view.volumes.get(id)?.version ?? 0 };
        });
        await store.update({ expects, changes: started.changes });
        return started;
      }),
    );
  }
}

function withNodeId<Request extends OnNode<object>>(
  view: StoreView,
  request: Request,
): Request & { readonly nodeId: NodeId | undefined } {
  return { ...request, nodeId: request.node === undefined ? undefined : findNode(view, request.node).id };
}
