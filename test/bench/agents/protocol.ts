/* Messages between the benchmark and its processes with simulated agents. */

export interface JoinRequest {
  /** host:port of the managers. */
  readonly managers: readonly string[];
  readonly token: string;
  /** PEM. */
  readonly roots: string;
  readonly agents: number;
  readonly hasAddresses: boolean;
  readonly heartbeatMs: number;
  /** Number of the first agent, from which names and addresses follow. */
  readonly from: number;
}

export interface AgentCounts {
  readonly running: number;
  /** Tasks that were started, including those that have stopped since. */
  readonly started: number;
}

/** What the benchmark can ask of a process. */
export interface AgentCalls {
  /** Resolves when managers have accepted all agents. */
  join(request: JoinRequest): Promise<void>;
  counts(): AgentCounts;
  /** Returns the number of agents that have no session, or one with this manager (host:port). */
  waitingFor(manager: string): number;
  /** Returns the id of the node with the most tasks. */
  busiestNode(): string;
  /** The agent of this node announces its departure and ends. */
  lose(nodeId: string): void;
  /** Returns, for each slot (see `slotKey`), the wall time at which an agent last received a new task of it; 0 if none did. */
  assignedAtMs(slots: readonly string[]): number[];
}

export interface Call {
  readonly id: number;
  readonly name: keyof AgentCalls;
  readonly args: readonly unknown[];
}

export interface Answer {
  readonly id: number;
  readonly result: unknown;
}

export function slotKey(serviceId: string, slot: number): string {
  return `${serviceId}.${slot}`;
}
