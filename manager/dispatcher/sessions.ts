import type { NetworkId, NodeId } from '#proto/types/ids.ts';
import type { AgentSession } from './agent-session.ts';
import type { NodeScope } from './plan/touched.ts';

/** The agent sessions of one manager, indexed by node and by network. */
export class Sessions {
  readonly #byNode = new Map<NodeId, AgentSession>();
  readonly #byNetwork = new Map<NetworkId, Set<AgentSession>>();

  get size(): number {
    return this.#byNode.size;
  }

  all(): Iterable<AgentSession> {
    return this.#byNode.values();
  }

  get(nodeId: NodeId): AgentSession | undefined {
    return this.#byNode.get(nodeId);
  }

  /** Returns the sessions of the nodes in `scope`. */
  in(scope: NodeScope): Iterable<AgentSession> {
    if (scope.kind === 'all') return this.all();
    if (scope.kind === 'network') return this.#byNetwork.get(scope.id) ?? [];
    const session = this.get(scope.id);
    return session === undefined ? [] : [session];
  }

  /** Adds a session. If the node had another one, removes and returns that. */
  add(session: AgentSession): AgentSession | undefined {
    const former = this.#byNode.get(session.opts.nodeId);
    if (former !== undefined) this.remove(former);
    this.#byNode.set(session.opts.nodeId, session);
    return former;
  }

  /** Returns false if another session has replaced this one. */
  remove(session: AgentSession): boolean {
    if (this.#byNode.get(session.opts.nodeId) !== session) return false;
    this.#byNode.delete(session.opts.nodeId);
    this.move(session, session.networks, new Set());
    return true;
  }

  /** Updates the index by network after the node joined or left networks. */
  move(session: AgentSession, before: ReadonlySet<NetworkId>, after: ReadonlySet<NetworkId>): void {
    for (const id of before) {
      const sessions = this.#byNetwork.get(id);
      sessions?.delete(session);
      if (sessions?.size === 0) this.#byNetwork.delete(id);
    }
    // A replaced session receives no more changes.
    if (this.#byNode.get(session.opts.nodeId) !== session) return;
    for (const id of after) {
      this.#byNetwork.getOrInsertComputed(id, () => new Set()).add(session);
    }
  }
}
