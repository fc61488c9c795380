import { nodeDescription } from '#proto/convert/node.ts';
import { taskStatus } from '#proto/convert/task.ts';
import type { MeasuredLoad, NodeReports, NodeReport as WireNodeReport } from '#proto/gen/shoal.ts';
import type { EncodableMessage } from '#proto/rpc/codec.ts';
import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import type { NodeDescription, TaskStatus } from '#proto/types/objects.ts';

/** The full state of one node as its manager knows it. Sent when any of it has changed. */
export interface NodeReport {
  readonly nodeId: NodeId;
  /** Whether the node has a session with this manager. */
  readonly alive: boolean;
  /** The reason that the node gave in its goodbye message. */
  readonly gone?: string;
  /** Time since the manager last received a message from the node. */
  readonly silentMs: number;
  readonly description?: NodeDescription;
  /** The address from which the node connects, without port. */
  readonly addr: string;
  /** Data-plane version that the node has applied; if absent, the manager's `appliedVersion` holds for it. */
  readonly appliedVersion?: number;
  readonly reports: readonly (readonly [TaskId, TaskStatus])[];
}

/** A manager's report of its agents to the leader. Nodes that it does not name are unchanged. */
export interface ManagerReport {
  readonly managerId: NodeId;
  /** A random number that changes with each start of the manager. */
  readonly process: number;
  /** Data-plane version applied by every node of this manager for which no other version was reported. */
  readonly appliedVersion: number;
  readonly nodes: readonly NodeReport[];
  /** New load measurements, by node. */
  readonly loads?: readonly (readonly [NodeId, MeasuredLoad])[];
  /** New measurements of requests, encoded, by node. */
  readonly requests?: readonly (readonly [NodeId, Uint8Array])[];
  /** The services for which requests wait. */
  readonly wakes?: readonly ServiceId[];
}

export function reportToWire(report: ManagerReport): EncodableMessage<NodeReports> {
  return {
    managerId: report.managerId,
    process: report.process,
    settledVersion: report.appliedVersion,
    nodes: report.nodes.map((node) => ({
      nodeId: node.nodeId,
      alive: node.alive,
      gone: node.gone,
      silentMs: Math.round(node.silentMs),
      description: node.description && nodeDescription.toWire(node.description),
      addr: node.addr,
      networkReadyVersion: node.appliedVersion,
      reports: node.reports.map(([taskId, status]) => ({ taskId, status: taskStatus.toWire(status) })),
    })),
    loads: (report.loads ?? []).map(([nodeId, load]) => ({ nodeId, load })),
    requests: (report.requests ?? []).map(([nodeId, requests]) => ({ nodeId, requests })),
    wakeServiceIds: [...(report.wakes ?? [])],
  };
}

export function reportFromWire(wire: NodeReports): ManagerReport {
  return {
    managerId: wire.managerId as NodeId,
    process: wire.process,
    appliedVersion: wire.settledVersion,
    nodes: wire.nodes.map(nodeFromWire),
    loads: wire.loads.flatMap(({ nodeId, load }) => (load ? [[nodeId as NodeId, load] as const] : [])),
    requests: wire.requests.map(({ nodeId, requests }) => [nodeId as NodeId, requests]),
    wakes: wire.wakeServiceIds as ServiceId[],
  };
}

function nodeFromWire(wire: WireNodeReport): NodeReport {
  const { gone, description, networkReadyVersion: appliedVersion } = wire;
  return {
    nodeId: wire.nodeId as NodeId,
    alive: wire.alive,
    silentMs: wire.silentMs,
    addr: wire.addr,
    reports: wire.reports.flatMap(({ taskId, status }) =>
      status ? [[taskId as TaskId, taskStatus.fromWire(status)] as const] : [],
    ),
    ...(typeof gone === 'string' ? { gone } : {}),
    ...(description ? { description: nodeDescription.fromWire(description) } : {}),
    ...(typeof appliedVersion === 'number' ? { appliedVersion } : {}),
  };
}
