import { ShoalError } from '#proto/base/errors.ts';
import type { Client, RpcDialer } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import type { EventBatch, Store } from '../../store/view.ts';
import { takesImageCalls } from '../plan/images/reachable.ts';

export interface NodeCallsModules {
  readonly store: Pick<Store, 'view'>;
  readonly dialer: Pick<RpcDialer, 'client'>;
}

/** Calls the service `NodeImages` of nodes. A call ends when its node goes down or is removed, although it may take minutes. */
export class NodeCalls {
  readonly #modules: NodeCallsModules;
  readonly #running = new Map<AbortController, NodeId>();

  constructor(modules: NodeCallsModules) {
    this.#modules = modules;
  }

  async call<T>(
    { id }: Pick<Node, 'id'>,
    signal: AbortSignal,
    send: (client: Client<'NodeImages'>, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const address = this.#addressOf(id);
    if (address === undefined) throw isDown(id);
    const lost = new AbortController();
    this.#running.set(lost, id);
    try {
      const client = this.#modules.dialer.client('NodeImages', address, 'node');
      return await send(client, AbortSignal.any([signal, lost.signal]));
    } finally {
      this.#running.delete(lost);
    }
  }

  /** Ends the calls to nodes that these events have made unreachable. */
  record({ events }: Pick<EventBatch, 'events'>): void {
    if (this.#running.size === 0 || !events.some(({ table }) => table === 'node')) return;
    for (const [call, id] of this.#running) if (this.#addressOf(id) === undefined) call.abort(isDown(id));
  }

  #addressOf(id: NodeId): string | undefined {
    const node = this.#modules.store.view().nodes.get(id);
    return node !== undefined && takesImageCalls(node) ? node.description?.peerAddr : undefined;
  }
}

function isDown(id: NodeId): ShoalError {
  return new ShoalError('UNAVAILABLE', `node ${id} is down or was removed`);
}

const CAUSE_CHARS_MAX = 1_000;

/** The cause of a failure comes from a worker, and is shown in users' terminals. */
export function shownCause(cause: string): string {
  return cause
    .slice(0, CAUSE_CHARS_MAX)
    .toWellFormed()
    .replaceAll(/\p{Cc}+/gu, ' ');
}
