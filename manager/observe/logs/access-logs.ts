import type { ServiceId } from '#proto/types/ids.ts';
import { isIngressNode } from '#proto/types/ingress/nodes.ts';
import {
  ClusterReading,
  type ClusterReadingModules,
  type Line,
  lastOf,
  type NodeLog,
} from './cluster-reading.ts';
import type { LogRange } from './records.ts';

/** Selects requests. `tail` counts those of all nodes together. */
export interface AccessLogQuery extends LogRange {
  readonly serviceId?: ServiceId;
  readonly host?: string;
}

/**
 * Yields the access logs of all ingress nodes as lines of JSON, in order of time. A node that cannot be read gives the line
 * `{"warning": …}`. With `follow`, continues with new requests and new nodes until the signal aborts.
 */
export async function* readAccessLogs(
  { serviceId, host = '', ...range }: AccessLogQuery,
  modules: ClusterReadingModules,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const log: NodeLog = {
    content: 'requests',
    isOn: isIngressNode,
    read: (addr, _node, wire, stop) =>
      modules.dialer
        .client('AccessLogs', addr, 'node')
        .read({ serviceId: serviceId ?? '', host, ...wire }, { signal: stop }),
  };
  using reading = new ClusterReading(log, range, modules, signal);
  if (range.tail) for await (const lines of lastOf(reading.lines(false), range.tail)) yield joined(lines);
  if (range.follow || !range.tail) for await (const lines of reading.lines(range.follow)) yield joined(lines);
}

function joined(lines: readonly Line[]): Uint8Array {
  return Buffer.concat(lines.map(({ data }) => data));
}
