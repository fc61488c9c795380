import { backoffMs } from '#proto/base/backoff.ts';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { isIngressNode } from '#proto/types/ingress/nodes.ts';
import type { Node } from '#proto/types/objects.ts';
import { StreamMerger, type TimedRecord } from './merge.ts';
import { logAddrOf, type NodeRecord, nodeRecords, Position, RECONNECT } from './node-stream.ts';
import type { LogRange } from './records.ts';
import type { TaskSourceModules } from './task-source.ts';

export type AccessLogModules = Omit<TaskSourceModules, 'onGap'>;

/** Selects requests. `tail` counts those of all nodes together. */
export interface AccessLogQuery extends LogRange {
  readonly serviceId?: ServiceId;
  readonly host?: string;
}

/** The last requests of all nodes are gathered in memory. */
export const ACCESS_LOG_TAIL_MAX = 100_000;

interface Line extends TimedRecord {
  readonly isWarning?: true;
}

/**
 * Yields the access logs of all ingress nodes as lines of JSON, in order of time. A node that cannot be read gives the line
 * `{"warning": …}`. With `follow`, continues with new requests and new nodes until the signal aborts.
 */
export async function* readAccessLogs(
  query: AccessLogQuery,
  modules: AccessLogModules,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const over = new AbortController();
  const reading = new Reading(query, modules, AbortSignal.any([signal, over.signal]));
  try {
    if (query.tail) yield* lastOf(reading.lines(false), query.tail);
    if (query.follow || !query.tail) for await (const { data } of reading.lines(query.follow)) yield data;
  } finally {
    over.abort(new Error('the client has disconnected'));
  }
}

/** Yields all warnings, and then the last requests. */
async function* lastOf(lines: AsyncIterable<Line>, count: number): AsyncGenerator<Uint8Array> {
  let last: Uint8Array[] = [];
  for await (const { data, isWarning } of lines) {
    if (isWarning) yield data;
    else last.push(data);
    if (last.length >= 2 * count) last = last.slice(-count);
  }
  yield* last.slice(-count);
}

/** One request for access logs, and how far it has read each node. */
class Reading {
  readonly #query: AccessLogQuery;
  readonly #modules: AccessLogModules;
  readonly #signal: AbortSignal;
  readonly #positions = new Map<NodeId, Position>();
  /** The nodes whose failure was reported, and that have sent nothing since. */
  readonly #failing = new Set<NodeId>();

  constructor(query: AccessLogQuery, modules: AccessLogModules, signal: AbortSignal) {
    this.#query = query;
    this.#modules = modules;
    this.#signal = signal;
  }

  /** Yields the lines that earlier calls have not. */
  async *lines(follow: boolean): AsyncGenerator<Line> {
    const { store } = this.#modules;
    const merge = new StreamMerger<Line>(this.#modules);
    const added = new Set<NodeId>();
    const addNodes = (): void => {
      const { nodes, cluster } = store.view();
      for (const node of nodes.all()) {
        if (added.has(node.id) || !isIngressNode(node, cluster)) continue;
        added.add(node.id);
        merge.add(this.#linesOf(node.id, follow));
      }
    };
    const unsubscribe = store.subscribe(({ events }) => {
      if (follow && events.some(({ table }) => table === 'node' || table === 'cluster')) addNodes();
    });
    try {
      addNodes();
      if (!follow) merge.close();
      yield* merge.records(this.#signal);
    } finally {
      unsubscribe();
    }
  }

  /** With `follow`, connects again for as long as the node is in the cluster. */
  async *#linesOf(id: NodeId, follow: boolean): AsyncGenerator<Line> {
    const { store, clock, random } = this.#modules;
    for (let attempt = 0; !this.#signal.aborted; attempt++) {
      const node = store.view().nodes.get(id);
      if (node === undefined) return;
      try {
        for await (const record of this.#newRecords(node, follow)) {
          attempt = 0;
          this.#failing.delete(id);
          yield record;
        }
      } catch (error) {
        if (!this.#failing.has(id)) yield this.#warning(node, error);
        this.#failing.add(id);
      }
      if (!follow) return;
      await clock.sleep(backoffMs(RECONNECT, attempt, random), this.#signal).catch(() => undefined);
    }
  }

  async *#newRecords(node: Node, follow: boolean): AsyncGenerator<NodeRecord> {
    const { dialer, clock } = this.#modules;
    const { serviceId = '', host = '', ...range } = this.#query;
    const addr = logAddrOf(node);
    if (addr === undefined) throw new ShoalError('UNAVAILABLE', 'the node is down');
    const position = this.#positions.get(node.id) ?? new Position();
    this.#positions.set(node.id, position);
    const client = dialer.client('AccessLogs', addr, 'node');
    const records = nodeRecords(
      (wire, signal) => client.read({ serviceId, host, ...wire }, { signal }),
      position.resume({ ...range, follow }),
      clock,
      this.#signal,
    );
    for await (const record of records) if (position.advance(record)) yield record;
  }

  #warning({ id, description }: Node, error: unknown): Line {
    const warning = `the requests of node ${description?.hostname ?? id} are missing: ${messageOf(error)}`;
    return { atNs: 0n, data: Buffer.from(`${JSON.stringify({ warning })}\n`), isWarning: true };
  }
}
