import type { ExecutionContext } from 'ava';
import { ContentPeers } from '#agent/core/image/cluster/content-peers.ts';
import { contentService } from '#agent/core/image/cluster/content-service.ts';
import { FetchLeases } from '#agent/core/image/cluster/fetch-leases.ts';
import type { ImageStore } from '#agent/core/image/image-store.ts';
import { Images } from '#agent/core/image/images.ts';
import { Registries } from '#agent/core/registry/registries.ts';
import { type Clock, systemClock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { ReadRequest, TurnRequest } from '#proto/gen/shoal.ts';
import type { CallInfo, Client, Implementation } from '#proto/rpc/types.ts';
import { openStore } from './support.ts';

export interface ContentNode {
  readonly store: ImageStore;
  readonly images: Images;
  /** This node's content service, as an unnamed peer sees it. */
  readonly content: Client<'Content'>;
  /** Returns the content service of another node, as this one sees it. */
  contentOf(address: string): Client<'Content'>;
  /** Digests of the blobs that this node was asked to send. */
  readonly given: string[];
}

export interface ContentNodeOpts {
  readonly readsMax?: number;
  readonly clock?: Clock;
  /** Default: a manager. */
  readonly isWorker?: boolean;
  /** The clock of the node's store, which also limits the wait for a registry. */
  readonly storeClock?: Clock;
}

/**
 * Nodes in one process that send each other image content. The list of peers always contains one more node that does
 * not respond.
 */
export class ContentCluster {
  readonly nodes = new Map<string, ContentNode>();
  /** Called for each chunk sent. May throw to simulate a broken connection. */
  onPiece: (address: string) => void = () => undefined;
  allowsWorkerImages = true;
  readonly #workers = new Set<string>();
  readonly #services = new Map<string, Implementation<'Content'>>();

  async add(t: ExecutionContext, address: string, opts: ContentNodeOpts = {}): Promise<ContentNode> {
    if (opts.isWorker) this.#workers.add(address);
    const store = await openStore(t, undefined, { clock: opts.storeClock ?? systemClock });
    const registries = new Registries({}, { clock: systemClock });
    t.teardown(() => registries[Symbol.dispose]());
    const leases = new FetchLeases({ clock: systemClock });
    const peers = new ContentPeers({
      dialer: { client: (_service, to) => this.#seen(address, to) as never },
      nodeId: () => address,
      leases,
      peers: () =>
        [...this.nodes.keys(), 'gone:1']
          .filter((other) => other !== address)
          .map((other) => ({ nodeId: other, address: other, isWorker: this.#workers.has(other) })),
      allowsWorkerImages: () => this.allowsWorkerImages,
      clock: opts.clock ?? systemClock,
      random: seededRandom(address.length + address.charCodeAt(0)),
    });
    const images = new Images({ store, registries, peers });
    this.#services.set(
      address,
      contentService({ ...opts, hostname: `host-${address.split(':')[0]}` }, { images, leases }),
    );
    const given: string[] = [];
    const contentOf = (to: string): Client<'Content'> => this.#seen(address, to);
    const node = { store, images, given, contentOf, content: this.#client(address, 'test:1', given) };
    this.nodes.set(address, node);
    return node;
  }

  /** Returns the content service of node `to` for calls by node `from`. */
  #seen(from: string, to: string): Client<'Content'> {
    const node = this.nodes.get(to);
    if (!node) return unreachable;
    const { turn, resolve } = this.#client(to, from, node.given);
    return { ...node.content, turn, resolve };
  }

  #client(address: string, from: string, given: string[]): Client<'Content'> {
    const service = this.#services.get(address) as Implementation<'Content'>;
    const { signal } = new AbortController();
    const role = this.#workers.has(from) ? 'worker' : 'manager';
    const call = { peerAddr: from, signal, peer: { nodeId: from, role } } as unknown as CallInfo;
    const { onPiece } = { onPiece: (): void => this.onPiece(address) };
    return {
      resolve: async (request) => full(await service.resolve({ reference: request.reference ?? '' }, call)),
      have: async (request) => {
        const reply = await service.have(
          { digests: [...(request.digests ?? [])], registry: request.registry ?? '' },
          call,
        );
        const [digests, ofRegistry] = [[...(reply.digests ?? [])], [...(reply.ofRegistry ?? [])]];
        return { digests, ofRegistry, readsInProgress: reply.readsInProgress ?? 0 };
      },
      turn: async (request) => {
        const { digest = '', failed = false } = request as Partial<TurnRequest>;
        const reply = await service.turn({ digest, failed }, call);
        return { granted: reply.granted ?? false, fetching: [...(reply.fetching ?? [])] };
      },
      async *read(request) {
        given.push(request.digest ?? '');
        const { digest = '', offset = 0, length = 0 } = request as Partial<ReadRequest>;
        for await (const piece of service.read({ digest, offset, length }, call)) {
          onPiece();
          yield { data: piece.data as Uint8Array };
        }
      },
    };
  }
}

function full(reply: object): Awaited<ReturnType<Client<'Content'>['resolve']>> {
  return { found: false, digest: '', mediaType: '', size: 0, platforms: [], ...reply } as never;
}

const down = (): Promise<never> => Promise.reject(new ShoalError('UNAVAILABLE', 'no such node'));
const unreachable: Client<'Content'> = {
  resolve: down,
  have: down,
  turn: down,
  async *read() {
    yield await down();
  },
};
