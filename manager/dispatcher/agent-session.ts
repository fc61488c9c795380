import { assert } from '#proto/base/assert.ts';
import { inBatches } from '#proto/base/batches.ts';
import { refused, type ShoalError } from '#proto/base/errors.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import { assignments } from '#proto/convert/assignments.ts';
import type { ManagerMessage } from '#proto/gen/shoal.ts';
import type { EncodableMessage } from '#proto/rpc/codec.ts';
import type { AssignedSecretOrConfig, IngressFile } from '#proto/types/assignments.ts';
import { type AssignmentDiff, changesDataPlane, NO_CHANGES } from '#proto/types/assignments.ts';
import type { NetworkId, NodeId } from '#proto/types/ids.ts';
import type { NodeDescription } from '#proto/types/objects.ts';
import { UnacknowledgedVersions } from './applied-versions.ts';
import {
  type AssignmentSource,
  changedAssignments,
  completeAssignments,
  DirtyRows,
  type SentState,
} from './plan/assignments.ts';
import type { ChangedRow } from './plan/touched.ts';

type ClusterInfo = NonNullable<EncodableMessage<ManagerMessage>['cluster']>;

export interface AgentSessionOpts {
  readonly sessionId: string;
  readonly nodeId: NodeId;
  /** The address from which the node connects, without port. */
  readonly addr: string;
  /** Heartbeat period that the agent must keep. */
  readonly periodMs: number;
  readonly epoch: number;
  /** Start of the session, on the liveness clock. */
  readonly beganMs: number;
}

export interface AgentSessionModules {
  readonly source: () => AssignmentSource;
  /** Returns the current managers, root certificates and role for this node. */
  readonly clusterInfo: (nodeId: NodeId) => ClusterInfo;
  /** Called when the node joins or leaves overlay networks. */
  readonly networksChanged: (was: ReadonlySet<NetworkId>, is: ReadonlySet<NetworkId>) => void;
  /** Called when `appliedVersion` may have changed. */
  readonly appliedVersionChanged: () => void;
}

/**
 * The manager's side of one agent's session. Messages are computed only when the stream is ready for them, so that a slow
 * agent receives fewer, larger messages.
 */
export class AgentSession {
  readonly opts: AgentSessionOpts;
  readonly #modules: AgentSessionModules;
  #dirty = new DirtyRows();
  readonly #versions = new UnacknowledgedVersions();
  readonly #wake = new WakeSignal();
  readonly #ended = new AbortController();
  #sent: SentState | undefined;
  #clusterInfoDue = true;
  /** Set by `wake`. Until then, changed assignments are held back, also when other messages are sent. */
  #assignmentsDue = false;
  #storedDue: number | undefined;
  #storing = false;
  #closing = false;
  /** Why the manager cannot serve the agent; empty if it can. */
  #cannotServe = '';
  #sentCannotServe = '';
  description: NodeDescription;
  /** Time of the agent's last message, on the liveness clock. */
  heardMs: number;

  constructor(opts: AgentSessionOpts, description: NodeDescription, modules: AgentSessionModules) {
    this.opts = opts;
    this.description = description;
    this.heardMs = opts.beganMs;
    this.#modules = modules;
  }

  /** Continues from the state that the agent has, instead of sending everything. */
  resume(sent: SentState): void {
    assert(this.#sent === undefined, 'a session is resumed before it sends assignments');
    this.#sent = sent;
    this.#modules.networksChanged(NO_NETWORKS, sent.networks);
    this.#versions.sent(sent.version, 1);
  }

  /** The networks that were sent to the node. */
  get networks(): ReadonlySet<NetworkId> {
    return this.#sent?.networks ?? NO_NETWORKS;
  }

  /** The data-plane version that the node has applied; undefined if no change that concerns it is outstanding. */
  get appliedVersion(): number | undefined {
    return this.#sent === undefined ? 0 : this.#versions.appliedVersion(this.#dirty.since);
  }

  /** Marks rows that may have changed for this node. They are sent after the next `wake`. */
  touch(rows: readonly ChangedRow[], version: number): void {
    for (const { topic, id } of rows) this.#dirty.add(topic, id, version);
  }

  /** Tells the agent why it should move to another manager. Without a reason, tells the agent that it may stay. */
  setCannotServe(reason = ''): void {
    this.#cannotServe = reason;
    if (reason !== this.#sentCannotServe) this.#wake.up();
  }

  clusterInfoChanged(): void {
    this.#clusterInfoDue = true;
  }

  /** Records the arrival of a batch of reports. For flow control, throws if the previous batch is not stored yet. */
  reportsReceived(): void {
    if (this.#storing) throw refused('the last reports are not stored yet');
    this.#storing = true;
  }

  /** Tells the agent that its batch of reports with this serial number is in the Raft log. */
  reportsStored(serial: number): void {
    this.#storing = false;
    this.#storedDue = serial;
    this.#wake.up();
  }

  /** Records that the node has applied this version of the data plane. */
  acknowledge(version: number): void {
    this.#versions.acknowledged(version);
  }

  wake(): void {
    this.#assignmentsDue = true;
    this.#wake.up();
  }

  /** Ends the session: at once if `failure` is given, otherwise after the pending messages are sent. */
  end(failure?: ShoalError): void {
    this.#closing = true;
    if (failure === undefined) this.#wake.up();
    else this.#ended.abort(failure);
  }

  /** Yields every message for the agent until the session ends; throws the failure that it was ended with. */
  async *messages(signal: AbortSignal): AsyncGenerator<EncodableMessage<ManagerMessage>> {
    const abort = (): void => this.#ended.abort(signal.reason);
    signal.addEventListener('abort', abort, { once: true });
    try {
      const { sessionId, periodMs, epoch } = this.opts;
      yield { welcome: { sessionId, heartbeatPeriodMs: periodMs, epoch, resumed: this.#sent !== undefined } };
      while (!this.#closing || this.#storedDue !== undefined) {
        const messages = [...this.#dueMessages()];
        yield* messages;
        if (messages.length === 0) await this.#wake.wait(this.#ended.signal);
        this.#ended.signal.throwIfAborted();
      }
    } finally {
      signal.removeEventListener('abort', abort);
    }
  }

  *#dueMessages(): Generator<EncodableMessage<ManagerMessage>> {
    // Sent first, so that the agent can switch managers before it applies outdated assignments.
    if (this.#cannotServe !== this.#sentCannotServe) {
      this.#sentCannotServe = this.#cannotServe;
      yield { serving: { cannotServe: this.#cannotServe } };
    }
    if (this.#clusterInfoDue) {
      this.#clusterInfoDue = false;
      yield { cluster: this.#modules.clusterInfo(this.opts.nodeId) };
    }
    if (this.#storedDue !== undefined) {
      const serial = this.#storedDue;
      this.#storedDue = undefined;
      yield { reportsStored: { serial } };
    }
    const diffs = this.#assignmentsDue ? this.#nextAssignments() : [];
    this.#assignmentsDue = false;
    for (const [i, diff] of diffs.entries()) {
      yield { assignments: assignments.toWire(diff), more: i < diffs.length - 1 };
    }
  }

  /** Returns the complete assignments the first time, then the changes; empty if there are none. */
  #nextAssignments(): AssignmentDiff[] {
    const since = this.#sent === undefined ? 1 : this.#dirty.since;
    if (since === undefined) return [];
    const source = this.#modules.source();
    const dirty = this.#dirty;
    this.#dirty = new DirtyRows();
    const { nodeId } = this.opts;
    const { diff, sent } =
      this.#sent === undefined
        ? completeAssignments(source, nodeId)
        : changedAssignments(source, nodeId, this.#sent, dirty);
    if (!isEmpty(diff)) this.#recordSent(diff, sent, since);
    this.#modules.appliedVersionChanged();
    return isEmpty(diff) ? [] : splitDiff(diff);
  }

  #recordSent(diff: AssignmentDiff, sent: SentState, since: number): void {
    const was = this.networks;
    this.#sent = sent;
    if (was !== sent.networks) this.#modules.networksChanged(was, sent.networks);
    if (changesDataPlane(diff)) this.#versions.sent(diff.version, since);
  }
}

const NO_NETWORKS: ReadonlySet<NetworkId> = new Set();

/** Rows in one message. Far below the size limit of a message, so that large assignments do not delay other streams. */
const ROWS_MAX = 2_000;
/** A revision counts as this many rows, because it holds a whole task spec. */
const REVISION_ROWS = 20;
/** Bytes of a secret or config that count as one row, so that a message holds up to 4 MB of such data. */
const BYTES_PER_ROW = 2_000;

const LISTS = [
  'putTasks',
  'removeTasks',
  'putRevisions',
  'removeRevisions',
  'putFiles',
  'removeFiles',
  'putPeers',
  'removePeers',
  'putNetworks',
  'removeNetworks',
  'putServices',
  'removeServices',
  'putEndpoints',
  'removeEndpoints',
  'putVolumes',
  'removeVolumes',
  'putIngressFiles',
  'removeIngressFiles',
] as const satisfies (keyof AssignmentDiff)[];

type List = (typeof LISTS)[number];

/** Whether a diff would change nothing on its node. */
export function isEmpty(diff: AssignmentDiff): boolean {
  return !diff.complete && diff.self === undefined && LISTS.every((list) => diff[list].length === 0);
}

/** Splits a diff into messages of limited size. All have the diff's version; the state is consistent only after the last one. */
export function splitDiff(diff: AssignmentDiff): AssignmentDiff[] {
  if (totalWeight(diff) <= ROWS_MAX) return [diff];
  const { complete, appliesTo, version, self } = diff;
  const rows = LISTS.flatMap((list) => diff[list].map((row: unknown) => ({ list, row })));
  return inBatches(rows, ROWS_MAX, ({ list, row }) => weightOf(list, row)).map((batch, at) => {
    const lists = [...Map.groupBy(batch, ({ list }) => list)].map(
      ([list, some]) => [list, some.map(({ row }) => row)] as const,
    );
    const header = at === 0 ? { complete, appliesTo, ...(self && { self }) } : { appliesTo: version };
    return { ...NO_CHANGES, ...Object.fromEntries(lists), ...header, version };
  });
}

function totalWeight(diff: AssignmentDiff): number {
  let total = 0;
  for (const name of LISTS) for (const row of diff[name]) total += weightOf(name, row);
  return total;
}

function weightOf(name: List, row: unknown): number {
  if (name === 'putRevisions') return REVISION_ROWS;
  if (name === 'putFiles') return weightOfBytes((row as AssignedSecretOrConfig).data.length);
  return name === 'putIngressFiles' ? weightOfBytes((row as IngressFile).text.length) : 1;
}

function weightOfBytes(bytes: number): number {
  return 1 + Math.ceil(bytes / BYTES_PER_ROW);
}
