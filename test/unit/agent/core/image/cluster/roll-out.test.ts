import test from 'ava';
import { ContentPeers } from '#agent/core/image/cluster/content-peers.ts';
import { contentService } from '#agent/core/image/cluster/content-service.ts';
import { FetchLeases } from '#agent/core/image/cluster/fetch-leases.ts';
import { seededRandom } from '#proto/base/random.ts';
import { sha256Of } from '#proto/image/digest.ts';
import type { Client, RpcDialer } from '#proto/rpc/types.ts';
import { releaseTest } from '#test/support/suite.ts';
import { repeatUntil } from '#test/support/wait-for.ts';
import { VirtualClock } from '../../../../../support/virtual-clock.ts';

const LAYERS = ['base', 'middle', 'top'].map((name) => sha256Of(name));
const PIECES = 16;
/** Virtual time in milliseconds that a node needs to send one chunk if it sends nothing else. */
const PIECE_MS = 10;
const PIECE = Buffer.alloc(64 * 1024);
const ALONE_MS = LAYERS.length * PIECES * PIECE_MS;

interface Node {
  readonly has: Set<string>;
  readonly peers: ContentPeers;
  /** Number of layers that this node has sent completely. */
  given: number;
}

/** Simulated nodes with limited upload bandwidth. Parallel transfers of a node share its bandwidth. */
class Cluster {
  readonly virtualClock = new VirtualClock();
  readonly nodes = new Map<string, Node>();
  readonly #clients = new Map<string, Client<'Content'>>();
  /** Number of layers sent from one site to the other. */
  travelled = 0;
  /** Additional delay between nodes at different sites, in milliseconds. */
  readonly #farMs: number;

  constructor(count: number, opts: { readonly farMs?: number } = {}) {
    this.#farMs = opts.farMs ?? 0;
    for (let at = 0; at < count; at++) this.#add(`n${at}:1`, at);
  }

  #add(address: string, seed: number): void {
    const dialer: RpcDialer = { client: (_service, to) => this.#linked(address, to) as never };
    const leases = new FetchLeases({ clock: this.virtualClock });
    const peers = new ContentPeers({
      dialer,
      nodeId: () => address,
      leases,
      peers: () =>
        [...this.nodes.keys()]
          .filter((other) => other !== address)
          .map((other) => ({ nodeId: other, address: other })),
      clock: this.virtualClock,
      random: seededRandom(seed),
    });
    const node: Node = { has: new Set(), peers, given: 0 };
    this.nodes.set(address, node);
    this.#clients.set(address, this.#serve(node, leases));
  }

  #serve(node: Node, leases: FetchLeases): Client<'Content'> {
    const { virtualClock } = this;
    let sending = 0;
    const images = {
      has: (digest: string) => node.has.has(digest),
      resolveLocal: () => undefined,
      async *open(_digest: string, offset: number) {
        sending += 1;
        try {
          for (let at = offset / PIECE.length; at < PIECES; at++) {
            await virtualClock.sleep(PIECE_MS * sending);
            yield PIECE;
          }
          node.given += 1;
        } finally {
          sending -= 1;
        }
      },
    };
    const service = contentService({}, { images, leases });
    const call = { peerAddr: 'test:1', signal: new AbortController().signal };
    return {
      have: (request: object) => service.have(request as never, call),
      turn: (request: object) => service.turn(request as never, call),
      read: (request: object) => service.read(request as never, call),
    } as never;
  }

  #linked(from: string, to: string): Client<'Content'> {
    const client = this.#clients.get(to) as Client<'Content'>;
    const isFar = placeOf(from) !== placeOf(to);
    const { virtualClock } = this;
    const onFirstChunk = (): void => {
      if (isFar) this.travelled += 1;
    };
    return {
      ...client,
      have: async (request, opts) => {
        await virtualClock.sleep(1 + (isFar ? this.#farMs : 0));
        return await client.have(request, opts);
      },
      read: (request, opts) => notifyFirstChunk(client.read(request, opts), onFirstChunk),
    };
  }

  /** All nodes pull the layer that the first node has. Returns the virtual time until the last one is done, in milliseconds. */
  async rollOut(): Promise<number> {
    const [origin, ...others] = [...this.nodes.values()];
    for (const layer of LAYERS) origin?.has.add(layer);
    let isDone = false;
    const startedAtMs = this.virtualClock.monotonicMs();
    const done = Promise.all(others.map((node) => this.#pull(node))).finally(() => {
      isDone = true;
    });
    await repeatUntil(
      () => isDone,
      () => this.virtualClock.advance(PIECE_MS * 10),
    );
    await done;
    return this.virtualClock.monotonicMs() - startedAtMs;
  }

  async #pull(node: Node): Promise<void> {
    await Promise.all(
      LAYERS.map(async (layer) => {
        const found = await node.peers.read(layer, 0);
        if ('lease' in found) throw new Error(`the registry would be asked for ${layer}`);
        for await (const chunk of found.chunks) void chunk;
        node.has.add(layer);
      }),
    );
  }
}

/** Passes a stream on and calls `onFirstChunk` at its first chunk. */
async function* notifyFirstChunk<T>(chunks: AsyncIterable<T>, onFirstChunk: () => void): AsyncGenerator<T> {
  let isFirst = true;
  for await (const chunk of chunks) {
    if (isFirst) onFirstChunk();
    isFirst = false;
    yield chunk;
  }
}

/** Returns the node's site, 0 or 1. Half of the nodes are at each. */
function placeOf(address: string): number {
  return Number(/\d+/.exec(address)?.[0]) % 2;
}

releaseTest(
  'roll-out: nodes that have the image send it to others, so that the load is shared',
  async (t) => {
    const cluster = new Cluster(50);
    const tookMs = await cluster.rollOut();
    const given = [...cluster.nodes.values()].map((node) => node.given);
    const all = 49 * LAYERS.length;
    t.is(
      given.reduce((sum, count) => sum + count, 0),
      all,
      'nothing is sent twice',
    );
    t.true(Math.max(...given) <= all / 7, `one node gave ${Math.max(...given)} of ${all}`);
    t.true(given.filter((count) => count > 0).length >= 35, 'most nodes with the image send it to others');
    t.true(tookMs <= 49 * ALONE_MS * 0.2, `${tookMs} ms; a single sender needs ${49 * ALONE_MS}`);
  },
);

test('roll-out: an image is sent to another site a few times, not once for each node there', async (t) => {
  const cluster = new Cluster(40, { farMs: 100 });
  await cluster.rollOut();
  const all = 39 * LAYERS.length;
  t.true(cluster.travelled <= all / 3, `${cluster.travelled} of ${all} came from the other site`);
});
