import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { NetworkPeer, NetworkState } from '#proto/types/assignments.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { FlowRemover } from './flow-remover.ts';
import type { NetMachine } from './net-machine.ts';
import type { PlanContext } from './plan/context.ts';
import { isStillBalanced, lostFlows, probeAddresses } from './plan/lost/nodes.ts';

const PROBE_PAUSE_MS = 1_000;
/** The pause once no connection to a lost node is left. */
const IDLE_PAUSE_MS = 10_000;
/** The first sweep resets, the second deletes what is left, and the third finds entries that late packets have made. */
const SWEEPS = 3;

export interface LostNodesModules {
  readonly clock: Pick<Clock, 'sleep'>;
  readonly log: Log;
  readonly machine: Pick<NetMachine, 'reaches'>;
  readonly flows: Pick<FlowRemover, 'remove'>;
  /** The newest state, which may not be applied yet. */
  readonly wanted: { readonly cluster: NetworkState | undefined };
}

interface DownNode {
  readonly context: PlanContext;
  readonly cluster: NetworkState;
  readonly peer: NetworkPeer;
}

/**
 * Ends this node's connections to the tasks of lost nodes. A node is lost if the managers count it as down, and its kernel does
 * not respond to this node. The first alone is also true while only its daemon has stopped.
 */
export class LostNodes implements Disposable {
  readonly #modules: LostNodesModules;
  readonly #watched = new Set<NodeId>();
  readonly #ended = new AbortController();
  #context: PlanContext | undefined;

  constructor(modules: LostNodesModules) {
    this.#modules = modules;
  }

  /** Begins to probe the nodes that have gone down. Call it after a plan was applied. */
  follow(context: PlanContext): void {
    const { wanted, log } = this.#modules;
    this.#context = context;
    for (const { nodeId: node, up } of wanted.cluster?.peers.values() ?? []) {
      if (up || this.#watched.has(node)) continue;
      this.#watch(node).catch((err: unknown) => {
        if (!this.#ended.signal.aborted)
          log.warn('cannot probe a node that is down', { node, err: messageOf(err) });
      });
    }
  }

  [Symbol.dispose](): void {
    this.#ended.abort();
  }

  async #watch(id: NodeId): Promise<void> {
    this.#watched.add(id);
    using _ = { [Symbol.dispose]: () => void this.#watched.delete(id) };
    /** Undefined while the node responds. */
    let sweepsLeft: number | undefined;
    for (let node = this.#downNode(id); node !== undefined; node = this.#downNode(id)) {
      sweepsLeft = (await this.#responds(node)) ? undefined : await this.#maybeSweep(id, sweepsLeft);
      await this.#modules.clock.sleep(sweepsLeft === 0 ? IDLE_PAUSE_MS : PROBE_PAUSE_MS, this.#ended.signal);
    }
  }

  async #responds({ context, peer }: DownNode): Promise<boolean> {
    const probes = probeAddresses(context, peer).map((address) => this.#modules.machine.reaches(address));
    return (await Promise.all(probes)).includes(true);
  }

  /** Ends the connections, unless the node has returned during the probe. Returns the number of sweeps that are still due. */
  async #maybeSweep(id: NodeId, sweepsLeft: number | undefined): Promise<number | undefined> {
    const node = this.#downNode(id);
    if (node === undefined) return undefined;
    if (sweepsLeft === 0) return 0;
    const { log, flows } = this.#modules;
    if (sweepsLeft === undefined)
      log.info('node is unreachable, ending the connections to its tasks', { node: id });
    await flows.remove(lostFlows(node.context, node.cluster, node.peer));
    return isStillBalanced(node.cluster, node.peer) ? SWEEPS : (sweepsLeft ?? SWEEPS) - 1;
  }

  #downNode(id: NodeId): DownNode | undefined {
    const [context, { cluster }] = [this.#context, this.#modules.wanted];
    const peer = cluster?.peers.get(id);
    if (this.#ended.signal.aborted || context?.mesh === undefined || id === context.mesh.nodeId)
      return undefined;
    return cluster && peer?.up === false ? { context, cluster, peer } : undefined;
  }
}
