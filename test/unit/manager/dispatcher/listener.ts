import { applyDiff, NOTHING_ASSIGNED, networksOf } from '#agent/session/assigned.ts';
import {
  changedAssignments,
  completeAssignments,
  isEmpty,
  type SentState,
} from '#manager/dispatcher/assignments.ts';
import { DirtyRows } from '#manager/dispatcher/dirty-rows.ts';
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
  readonly #dirty = new DirtyRows();
  #sent: SentState;
  #lost = false;

  constructor({ store }: TestStore, node: string) {
    this.#store = store;
    this.#resumptions = resumptionsOf(store);
    this.nodeId = node as NodeId;
    const { diff, sent } = completeAssignments(store.view(), this.nodeId);
    this.#sent = sent;
    this.#hear(diff);
    store.subscribe((batch) => {
      for (const { scope, topic, id } of changedRows(batch, store.view())) {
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
    const { diff, sent } = changedAssignments(
      this.#store.view(),
      this.nodeId,
      this.#sent,
      this.#dirty.take(),
    );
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
    this.#dirty.take();
    this.#dirty.addAll(resumption.missed, version + 1);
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
