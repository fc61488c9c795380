import test from 'ava';
import { ContentPeers } from '#agent/core/image/cluster/content-peers.ts';
import { contentService } from '#agent/core/image/cluster/content-service.ts';
import { FetchLeases } from '#agent/core/image/cluster/fetch-leases.ts';
import { type ContentSource, clusterFirstSource } from '#agent/core/image/transfer/source.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { seededRandom } from '#proto/base/random.ts';
import { sha256Of } from '#proto/image/digest.ts';
import type { Client } from '#proto/rpc/types.ts';
import { repeatUntil } from '#test/support/wait-for.ts';
import { settlePromises, VirtualClock } from '../../../../../support/virtual-clock.ts';

const LAYERS = ['base', 'middle', 'top'].map((name) => sha256Of(name));
const PIECE = Buffer.alloc(64 * 1024);
const PIECES = 10;

interface Node {
  readonly id: string;
  readonly has: Set<string>;
  readonly source: ContentSource;
  readonly service: Client<'Content'>;
  /** Layers that this node requested from the registry. */
  fetches: string[];
  isDead: boolean;
}

interface RegistryBehavior {
  /** Virtual time that the registry takes for one chunk. */
  readonly pieceMs?: number;
  /** Called before the registry sends a chunk to a node. May throw to simulate an error. */
  readonly onPiece?: (node: Node, piece: number) => void | Promise<void>;
}

/** Nodes that pull the same image, all from the same moment of virtual time on. The registry has all layers. */
class Cluster {
  readonly virtualClock = new VirtualClock();
  readonly nodes = new Map<string, Node>();
  readonly #behavior: RegistryBehavior;

  constructor(count: number, behavior: RegistryBehavior = {}) {
    this.#behavior = behavior;
    for (let at = 0; at < count; at++) this.#add(`n${at}`, at);
  }

  #add(id: string, seed: number): void {
    const { virtualClock } = this;
    const leases = new FetchLeases({ clock: virtualClock });
    const peers = new ContentPeers({
      dialer: { client: (_service, address) => this.#reached(id, address) as never },
      nodeId: () => id,
      leases,
      // Nodes that have just failed are still in the list of peers.
      peers: () =>
        [...this.nodes.keys()]
          .filter((other) => other !== id)
          .map((other) => ({ nodeId: other, address: other })),
      clock: virtualClock,
      random: seededRandom(seed),
    });
    const has = new Set<string>();
    const images = {
      has: (digest: string) => has.has(digest),
      resolveLocal: () => undefined,
      open: opened(virtualClock, has),
    };
    const service = contentService({}, { images, leases }) as unknown as Client<'Content'>;
    const node: Node = {
      id,
      has,
      service,
      fetches: [],
      isDead: false,
      source: clusterFirstSource(peers, this.#registry(id)),
    };
    this.nodes.set(id, node);
  }

  /** Returns the content service of node `to` for calls by node `from`. */
  #reached(from: string, to: string): Client<'Content'> {
    const alive = (): Client<'Content'> => {
      const node = this.nodes.get(to) as Node;
      if (node.isDead || this.nodes.get(from)?.isDead) throw new ShoalError('UNAVAILABLE', `${to} is gone`);
      return node.service;
    };
    const call = { peerAddr: from, signal: new AbortController().signal } as never;
    const networkDelay = (): Promise<void> => this.virtualClock.sleep(1);
    return {
      have: async (request) => {
        await networkDelay();
        return await alive().have(request, call);
      },
      turn: async (request) => {
        await networkDelay();
        return await alive().turn({ failed: false, ...request }, call);
      },
      async *read(request) {
        await networkDelay();
        for await (const message of alive().read({ length: 0, ...request }, call)) {
          alive();
          yield message;
        }
      },
      resolve: () => Promise.reject(new ShoalError('NOT_IMPLEMENTED', 'not asked for')),
    };
  }

  #registry(id: string): ContentSource {
    const { virtualClock } = this;
    const { pieceMs = 10, onPiece } = this.#behavior;
    const blob = async (digest: string, offset: number): Promise<AsyncIterable<Uint8Array>> => {
      const node = this.nodes.get(id) as Node;
      node.fetches.push(digest);
      await virtualClock.sleep(pieceMs);
      await onPiece?.(node, 0);
      return (async function* () {
        for (let piece = offset / PIECE.length; piece < PIECES; piece++) {
          await virtualClock.sleep(pieceMs);
          await onPiece?.(node, piece);
          yield PIECE;
        }
      })();
    };
    return { blob, document: () => Promise.reject(new ShoalError('NOT_FOUND', 'no documents here')) };
  }

  /** All nodes pull all layers, with one retry after a failure. Returns the final error of each node, or undefined. */
  async rollOut(): Promise<(unknown | undefined)[]> {
    let isDone = false;
    const all = [...this.nodes.values()].map((node) =>
      this.#pull(node).then(
        () => undefined,
        (error: unknown) => error,
      ),
    );
    const done = Promise.all(all).finally(() => {
      isDone = true;
    });
    await repeatUntil(
      () => isDone,
      () => this.virtualClock.advance(100),
    );
    return await done;
  }

  async #pull(node: Node): Promise<void> {
    for (const layer of LAYERS) {
      let size = 0;
      for (let attempt = 0; size < PIECES * PIECE.length; attempt++) {
        try {
          for await (const chunk of await node.source.blob(layer, size)) size += chunk.length;
        } catch (error) {
          if (node.isDead || attempt > 0) throw error;
          await this.virtualClock.sleep(500);
        }
      }
      node.has.add(layer);
    }
  }

  /** Number of requests to the registry for each layer. */
  get fetched(): number[] {
    const fetches = [...this.nodes.values()].flatMap((node) => node.fetches);
    return LAYERS.map((layer) => fetches.filter((digest) => digest === layer).length);
  }
}

function opened(virtualClock: VirtualClock, has: ReadonlySet<string>) {
  return async function* (digest: string, offset: number): AsyncGenerator<Uint8Array> {
    if (!has.has(digest)) throw new ShoalError('NOT_FOUND', 'not here');
    for (let at = offset / PIECE.length; at < PIECES; at++) {
      await virtualClock.sleep(1);
      yield PIECE;
    }
  };
}

const isWhole = ({ has }: Node): boolean => LAYERS.every((layer) => has.has(layer));

test('fetch lease: of many nodes that start together, one downloads from the registry and the others from it', async (t) => {
  const cluster = new Cluster(50);
  t.deepEqual(new Set(await cluster.rollOut()), new Set([undefined]));
  t.true([...cluster.nodes.values()].every(isWhole));
  t.deepEqual(cluster.fetched, [1, 1, 1]);
});

test('fetch lease: a slow download that makes progress is not started again by other nodes', async (t) => {
  const cluster = new Cluster(20, { pieceMs: 4_000 });
  await cluster.rollOut();
  t.deepEqual(cluster.fetched, [1, 1, 1]);
});

test('fetch lease: if the downloading node fails, another node takes over', async (t) => {
  let deaths = 0;
  const cluster = new Cluster(40, {
    onPiece: (node, piece) => {
      if (piece !== 5 || deaths >= 2) return;
      deaths += 1;
      node.isDead = true;
      throw new ShoalError('UNAVAILABLE', 'died');
    },
  });
  await cluster.rollOut();
  t.is(deaths, 2);
  t.true([...cluster.nodes.values()].every((node) => node.isDead || isWhole(node)));
  t.true(Math.max(...cluster.fetched) <= 3, cluster.fetched.join());
});

test('fetch lease: a node whose registry stops sending does not delay the others', async (t) => {
  const goesOn = Promise.withResolvers<void>();
  let stalled: Node | undefined;
  const cluster = new Cluster(20, {
    onPiece: async (node, piece) => {
      if (piece !== 5 || (stalled && stalled !== node)) return;
      stalled = node;
      await goesOn.promise;
    },
  });
  const running = cluster.rollOut();
  const others = (): Node[] => [...cluster.nodes.values()].filter((node) => node !== stalled);
  await repeatUntil(() => others().every(isWhole), settlePromises);
  t.truthy(stalled);
  goesOn.resolve();
  await running;
  t.deepEqual(cluster.fetched, [2, 1, 1]);
});

test('fetch lease: nodes without access to the registry do not delay those with access', async (t) => {
  const refused = new ShoalError('FORBIDDEN', 'denied');
  const isRefused = ({ id }: Node): boolean => id.endsWith('7');
  const cluster = new Cluster(50, {
    onPiece: (node) => {
      if (isRefused(node)) throw refused;
    },
  });
  const failures = await cluster.rollOut();
  t.true(failures.every((error) => error === undefined || error === refused));
  t.true([...cluster.nodes.values()].every((node) => isRefused(node) || isWhole(node)));
  const fetches = [...cluster.nodes.values()].flatMap((node) => (isRefused(node) ? [] : node.fetches));
  t.true(fetches.length <= 2 * LAYERS.length, `${fetches.length} fetches by nodes with access`);
});

test('fetch lease: if the registry is down, every node gets the error and none waits forever', async (t) => {
  const down = new ShoalError('UNAVAILABLE', 'connection refused');
  const cluster = new Cluster(50, {
    onPiece: () => {
      throw down;
    },
  });
  const failures = await cluster.rollOut();
  t.true(failures.every((error) => error === down));
  t.true(cluster.virtualClock.monotonicMs() < 120_000, `${cluster.virtualClock.monotonicMs()} ms`);
});

test('fetch lease: if the coordinators have failed, the nodes still download the image', async (t) => {
  const cluster = new Cluster(40);
  for (const node of [...cluster.nodes.values()].slice(0, 15)) node.isDead = true;
  await cluster.rollOut();
  const alive = [...cluster.nodes.values()].filter(({ isDead }) => !isDead);
  t.true(alive.every(isWhole));
  const requests = alive.flatMap(({ fetches }) => fetches);
  t.is(requests.length, LAYERS.length, 'once for each layer');
});
