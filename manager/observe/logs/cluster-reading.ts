import { backoffMs } from '#proto/base/backoff.ts';
import { codeOf, messageOf, ShoalError } from '#proto/base/errors.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { LogRecords } from '#proto/gen/shoal.ts';
import { transportFailureOf } from '#proto/rpc/status.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Cluster, Node } from '#proto/types/objects.ts';
import { BACKLOG_WAIT_MS, StreamMerger, type TimedRecord } from './merge.ts';
import {
  logAddrOf,
  type NodeRecord,
  nodeRecords,
  Position,
  RECONNECT,
  type WireRange,
} from './node-stream.ts';
import type { LogRange } from './records.ts';
import type { TaskSourceModules } from './task-source.ts';

/* Reading a log of which many nodes have a part. Its records are lines of JSON. */

export type ClusterReadingModules = Omit<TaskSourceModules, 'onGap'>;

/** The last lines of all nodes are gathered in memory. */
export const CLUSTER_TAIL_MAX = 100_000;
const TAIL_BYTES_MAX = 64 * 1024 * 1024;
/** The last lines are sent in batches of this many. */
const LINES_PER_BATCH = 512;

export interface NodeLog {
  /** For warnings: "the … of node w1 are missing". */
  readonly content: string;
  /** Nodes mark their older records, and send records without data while they search. The merge then has no line out of order. */
  readonly marksBacklog?: true;
  readonly isOn: (node: Node, cluster: Cluster | undefined) => boolean;
  readonly read: (
    addr: string,
    node: Node,
    range: WireRange,
    signal: AbortSignal,
  ) => AsyncIterable<LogRecords>;
}

export interface Line extends TimedRecord {
  readonly isWarning?: boolean;
}

/** Follows the backlog of all nodes, in a log that marks it. */
export const END_OF_BACKLOG: Line = { atNs: 0n, data: new Uint8Array() };

/** Tells that a node whose lines were missing responds again, in a log that marks its backlog. */
export const NODE_RETURNED: Line = { atNs: 0n, data: new Uint8Array(), isWarning: true };

interface NodeLine extends Line {
  readonly nodeId: NodeId;
  readonly hasReturned?: true;
}

export function warningLine(fields: { readonly warning: string; readonly node?: string }): Line {
  return { atNs: 0n, data: Buffer.from(`${JSON.stringify(fields)}\n`), isWarning: true };
}

/** Yields all warnings, then the last lines of the backlog, and then what follows it. */
export async function* lastOf(
  batches: AsyncIterable<readonly Line[]>,
  count: number,
): AsyncGenerator<readonly Line[]> {
  let last: LastLines | undefined = new LastLines(count);
  for await (const lines of batches) {
    let passed: Line[] = [];
    for (const line of lines) {
      if (line === END_OF_BACKLOG && last !== undefined) {
        yield* inBatches([...passed, ...last.all()]);
        [passed, last] = [[], undefined];
      }
      if (last === undefined || line.isWarning) passed.push(line);
      else last.add(line);
    }
    if (passed.length > 0) yield passed;
  }
  yield* inBatches(last?.all() ?? []);
}

async function* inBatches(lines: readonly Line[]): AsyncGenerator<readonly Line[]> {
  for (let from = 0; from < lines.length; from += LINES_PER_BATCH) {
    if (from > 0) await yieldToEventLoop();
    yield lines.slice(from, from + LINES_PER_BATCH);
  }
}

class LastLines {
  readonly #count: number;
  #lines: Line[] = [];
  /** The lines before this index are dropped. */
  #first = 0;
  #bytes = 0;
  #added = 0;

  constructor(count: number) {
    this.#count = count;
  }

  add(line: Line): void {
    this.#lines.push(line);
    this.#added++;
    this.#bytes += line.data.length;
    while (this.#lines.length - this.#first > this.#count || this.#bytes > TAIL_BYTES_MAX)
      this.#bytes -= this.#lines[this.#first++]?.data.length ?? 0;
    if (2 * this.#first > this.#lines.length)
      [this.#lines, this.#first] = [this.#lines.slice(this.#first), 0];
  }

  all(): Line[] {
    const lines = this.#lines.slice(this.#first);
    if (lines.length === Math.min(this.#count, this.#added)) return lines;
    const warning = `only the last ${lines.length} lines fit in ${TAIL_BYTES_MAX / 2 ** 20} MiB: select more by time`;
    return [warningLine({ warning }), ...lines];
  }
}

/** One request for a log, and how far it has read each node. Disposing of it ends the calls to the nodes. */
export class ClusterReading implements Disposable {
  readonly #log: NodeLog;
  readonly #range: LogRange;
  readonly #modules: ClusterReadingModules;
  readonly #over = new AbortController();
  readonly #signal: AbortSignal;
  readonly #positions = new Map<NodeId, Position>();
  /** The nodes whose failure was reported, and that have sent nothing since. */
  readonly #failing = new Set<NodeId>();

  constructor(log: NodeLog, range: LogRange, modules: ClusterReadingModules, signal: AbortSignal) {
    this.#log = log;
    this.#range = range;
    this.#modules = modules;
    this.#signal = AbortSignal.any([signal, this.#over.signal]);
  }

  /**
   * Yields the lines that earlier calls have not, in order of time, and a warning for each node that cannot be read. Throws
   * INVALID_ARGUMENT if a node refuses the request.
   */
  async *lines(follow: boolean): AsyncGenerator<Line[]> {
    const { store } = this.#modules;
    const { marksBacklog, isOn } = this.#log;
    const merge = new StreamMerger<NodeLine>(this.#modules);
    const added = new Set<NodeId>();
    const addNodes = (): void => {
      const { nodes, cluster } = store.view();
      for (const node of nodes.all()) {
        if (added.has(node.id) || !isOn(node, cluster)) continue;
        added.add(node.id);
        merge.add(this.#linesOf(node.id, follow), marksBacklog && BACKLOG_WAIT_MS);
      }
    };
    const unsubscribe = store.subscribe(({ events }) => {
      if (follow && events.some(({ table }) => table === 'node' || table === 'cluster')) addNodes();
    });
    try {
      addNodes();
      if (!follow) merge.close();
      const inBacklog = new Set(marksBacklog && added);
      for await (const merged of merge.records(this.#signal)) {
        const lines: Line[] = [];
        for (const line of merged) {
          if (line.data.length > 0) lines.push(line);
          if (line.hasReturned && marksBacklog) lines.push(NODE_RETURNED);
          if (!line.isBacklog && inBacklog.delete(line.nodeId) && inBacklog.size === 0)
            lines.push(END_OF_BACKLOG);
        }
        if (lines.length > 0) yield lines;
      }
    } finally {
      unsubscribe();
    }
  }

  [Symbol.dispose](): void {
    this.#over.abort(new Error('the client has disconnected'));
  }

  /** With `follow`, connects again for as long as the node is in the cluster. */
  async *#linesOf(nodeId: NodeId, follow: boolean): AsyncGenerator<NodeLine[]> {
    const { store, clock, random } = this.#modules;
    for (let attempt = 0; !this.#signal.aborted; attempt++) {
      const node = store.view().nodes.get(nodeId);
      if (node === undefined) return;
      const position = this.#positions.getOrInsertComputed(nodeId, () => new Position());
      try {
        for await (const records of this.#records(node, position.resume({ ...this.#range, follow }))) {
          attempt = 0;
          if (this.#failing.delete(nodeId)) yield [{ ...NODE_RETURNED, nodeId, hasReturned: true }];
          yield records
            .filter((record) => isNew(record, position))
            .map(({ atNs, data, isBacklog, isWarning }) => ({ atNs, data, isBacklog, isWarning, nodeId }));
        }
      } catch (error) {
        if (codeOf(error) === 'INVALID_ARGUMENT') throw error;
        if (!this.#failing.has(nodeId)) yield [{ ...this.#warning(node, error), nodeId }];
        this.#failing.add(nodeId);
      }
      if (!follow) return;
      await clock.sleep(backoffMs(RECONNECT, attempt, random), this.#signal).catch(() => undefined);
    }
  }

  #records(node: Node, range: LogRange): AsyncGenerator<NodeRecord[]> {
    const { read, marksBacklog = false } = this.#log;
    const addr = logAddrOf(node);
    if (addr === undefined) throw new ShoalError('UNAVAILABLE', 'the node is down');
    const call = (wire: WireRange, signal: AbortSignal): AsyncIterable<LogRecords> =>
      read(addr, node, wire, signal);
    return nodeRecords(call, { ...range, marksBacklog }, this.#modules.clock, this.#signal);
  }

  #warning({ id, description }: Node, error: unknown): Line {
    const node = description?.hostname ?? id;
    const reason = reasonOf(error);
    return warningLine({ warning: `the ${this.#log.content} of node ${node} are missing: ${reason}`, node });
  }
}

/** Advances the position. Returns false for a line that was read before the connection broke. */
function isNew(record: NodeRecord, position: Position): boolean {
  if (record.isWarning) return true;
  if (record.data.length > 0) return position.advance(record);
  if (!record.isBacklog) position.pass(record.atNs);
  return true;
}

function reasonOf(error: unknown): string {
  const failure = transportFailureOf(error);
  return failure ? `its daemon does not respond at ${failure.addr} (${failure.cause})` : messageOf(error);
}
