import { ShoalError } from '#proto/base/errors.ts';

/** A manager has 1,000 calls to a node at a time, and needs some for logs and images. */
const PER_NODE_MAX = 768;
const PER_CALLER_MAX = 256;

/** Counts the relayed requests that are open, so that no caller takes all calls to a node. */
export class OpenCalls {
  /** The name of the caller of each request, by node. */
  readonly #callers = new Map<string, string[]>();

  /** Counts a request until the returned function is called. Throws TOO_MANY_REQUESTS at a limit. */
  add(node: string, caller: string): () => void {
    const callers = this.#callers.get(node) ?? [];
    const own = callers.filter((name) => name === caller).length;
    if (own >= PER_CALLER_MAX || callers.length >= PER_NODE_MAX)
      throw new ShoalError(
        'TOO_MANY_REQUESTS',
        `a manager relays at most ${PER_NODE_MAX} requests to node ${node} at a time, and ${PER_CALLER_MAX} of one caller: close some, or use another manager`,
      );
    callers.push(caller);
    this.#callers.set(node, callers);
    return () => {
      callers.splice(callers.indexOf(caller), 1);
      if (callers.length === 0) this.#callers.delete(node);
    };
  }
}
