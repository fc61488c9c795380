import { applyDiff, NOTHING_ASSIGNED, networksOf } from '#agent/session/assigned.ts';
import { isEmpty } from '#manager/dispatcher/agent-session.ts';
import {
  changedAssignments,
  completeAssignments,
  DirtyRows,
  type SentState,
} from '#manager/dispatcher/plan/assignments.ts';
import { DataPlaneRows } from '#manager/dispatcher/plan/data-plane.ts';
import { Resumptions } from '#manager/dispatcher/plan/resume.ts';
import { changedRows } from '#manager/dispatcher/plan/touched.ts';
import type { Change } from '#manager/store/changes.ts';
import type { AssignmentDiff, NodeAssignments } from '#proto/types/assignments.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { clusterRow, testCa } from '../../../support/certificates.ts';
import { openTestStore, type TestStore } from '../../../support/local-log.ts';

/** A simulated node: receives diffs and applies them to its state. */
export class Listener {
  readonly nodeId: NodeId;
  known: NodeAssignments = NOTHING_ASSIGNED;
  readonly heard: AssignmentDiff[] = [];
  readonly #store: TestStore['store'];
  readonly #resumptions: Resumptions;
  readonly #dataPlane: DataPlaneRows;
  #dirty = new DirtyRows();
  #sent: SentState;
  #lost = false;

  constructor({ store }: TestStore, node: string) {
    this.#store = store;
    this.#resumptions = new Resumptions(store.view().version);
    this.nodeId = node as NodeId;
    this.#dataPlane = new DataPlaneRows(store.view());
    const { diff, sent } = completeAssignments(
      { view: store.view(), dataPlane: this.#dataPlane },
      this.nodeId,
    );
    this.#sent = sent;
    this.#hear(diff);
    store.subscribe((batch) => {
      const rows = changedRows(batch, store.view());
      this.#dataPlane.update(store.view(), rows);
      this.#resumptions.record(store.view(), rows);
      for (const { scope, topic, id } of rows) {
        const isInScope =
          scope.kind === 'all' ||
          (scope.kind === 'node' ? scope.id === this.nodeId : this.#sent.networks.has(scope.id));
        if (isInScope) this.#dirty.add(topic, id, batch.version);
      }
    });
  }

  /** Sends the next diff to the node; undefined if nothing that concerns it has changed. */
  next(): AssignmentDiff | undefined {
    if (this.#lost || this.#dirty.since === undefined) return undefined;
    const source = { view: this.#store.view(), dataPlane: this.#dataPlane };
    const { diff, sent } = changedAssignments(source, this.nodeId, this.#sent, this.#dirty);
    this.#dirty = new DirtyRows();
    if (isEmpty(diff)) return undefined;
    this.#sent = sent;
    this.#hear(diff);
    return diff;
  }

  /** Disconnects the node from its manager. */
  lose(): void {
    this.#lost = true;
  }

  /** Connects the node to another manager, which resumes from the node's state. If it cannot, sends everything and returns false. */
  resume(): boolean {
    if (!this.#lost) return true;
    this.#lost = false;
    const { version, revisions, secretsAndConfigs } = this.known;
    const known = {
      epoch: this.#store.view().cluster?.epoch ?? 0,
      version,
      networks: networksOf(this.known),
      revisions: [...revisions.values()],
      files: [...secretsAndConfigs.keys()],
      isIngressNode: this.known.self.ingress !== undefined,
    };
    const view = this.#store.view();
    const resumed = this.#resumptions.of(view, this.nodeId, known);
    const { diff, sent } = completeAssignments({ view, dataPlane: this.#dataPlane }, this.nodeId);
    this.#sent = resumed ?? sent;
    this.#dirty = new DirtyRows();
    if (resumed === undefined) this.#hear(diff);
    return resumed !== undefined;
  }

  #hear(diff: AssignmentDiff): void {
    this.heard.push(diff);
    const next = applyDiff(this.known, diff);
    if (next === undefined) throw new Error(`a gap: ${diff.appliesTo} after ${this.known.version}`);
    this.known = next;
  }
}

/** Returns a store with the cluster object and these changes. */
export async function cluster(...changes: Change[]): Promise<TestStore> {
  const opened = openTestStore();
  const row = clusterRow(await ca);
  await opened.store.update({ changes: [{ kind: 'putCluster', cluster: row }, ...changes] });
  return opened;
}
export const ca = testCa();
