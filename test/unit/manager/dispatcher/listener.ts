import { applyDiff, NOTHING_ASSIGNED, networksOf } from '#agent/session/assigned.ts';
import {
  changedAssignments,
  completeAssignments,
  DirtyRows,
  isEmpty,
  type SentState,
} from '#manager/dispatcher/assignments.ts';
import { DataPlaneRows } from '#manager/dispatcher/data-plane.ts';
import { Resumptions } from '#manager/dispatcher/resume.ts';
import { changedRows } from '#manager/dispatcher/touched.ts';
import type { Change } from '#manager/store/changes.ts';
import type { AssignmentDiff, NodeAssignments } from '#proto/types/assignments.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { clusterRow, testCa } from '../../../support/certificates.ts';
import { openTestStore, type TestStore } from '../../../support/local-log.ts';

/** Shared by the nodes of a store, as on a manager. */
const resumptions = new WeakMap<object, Resumptions>();

function resumptionsOf(store: TestStore['store']): Resumptions {
  const known = resumptions.get(store);
  if (known !== undefined) return known;
  const made = new Resumptions(store, { nowMs: () => 0 });
  store.subscribe((batch) => made.record(changedRows(batch, store.view())));
  resumptions.set(store, made);
  return made;
}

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
    this.#resumptions = resumptionsOf(store);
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

  /** Connects the node to another manager, which resumes from the node's state. Returns false if it cannot. */
  resume(): boolean {
    if (!this.#lost) return true;
    this.#lost = false;
    const { version, revisions, secretsAndConfigs } = this.known;
    const known = {
      epoch: this.#store.view().cluster?.epoch ?? 0,
      version,
      networks: networksOf(this.known),
      revisions: [...revisions.values()],
      secretsAndConfigs: [...secretsAndConfigs.keys()],
    };
    const resumption = this.#resumptions.of(this.nodeId, known);
    if (resumption === undefined) return false;
    this.#sent = resumption.sent;
    this.#dirty = resumption.missed;
    this.#dirty.since = version + 1;
    return true;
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
