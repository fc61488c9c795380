import { backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import type { HaveReply, ResolveReply } from '#proto/gen/shoal.ts';
import { isDigest } from '#proto/image/digest.ts';
import { transportFailureOf } from '#proto/rpc/status.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type {
  ContentPeers as ContentPeersOfEngine,
  PeerContent,
  PeerReadOpts,
  PeerTag,
  PeerTags,
} from '../../engine.ts';
import { FetchCoordinators, type Peer } from './fetch-coordinators.ts';
import { type FetchLeases, NOOP_LEASE } from './fetch-leases.ts';
import { readInParallel } from './parallel-read.ts';
import {
  awaitFirstChunk,
  type BlobHolder,
  type BlobRequest,
  type BlobStream,
  type ContentNode,
  nearestHolders,
  openStream,
  type ReadAttempt,
  rangeReaderOf,
  sortByPreference,
} from './peer-streams.ts';
import type { BlobHoldings, BlobSurveyor } from './registry-proofs.ts';

export interface ContentPeersModules {
  readonly dialer: RpcDialer;
  /** This node's id in the cluster. */
  readonly nodeId: () => string;
  /** The fetch leases that this node coordinates. */
  readonly leases: FetchLeases;
  /** Returns the other nodes that are up. */
  readonly peers: () => readonly Peer[];
  /** Returns whether the cluster accepts tags from workers (`--worker-images`). Default: true. */
  readonly allowsWorkerImages?: () => boolean;
  readonly clock: Clock;
  readonly random: Random;
}

/**
 * Peers asked at the same time for a blob. Larger clusters are asked in random groups of this size, which limits the
 * number of requests and still finds a blob that many nodes have.
 */
const PEERS_PER_GROUP = 32;
const ANSWER_MS_MAX = 2_000;
/** An image that was built on a manager has no other source, and a manager that builds is busy. */
const ONLY_SOURCE_MS_MAX = 5_000;
/** If no manager answers, this node may be the busy one. The first call also has to open its connection. */
const MANAGER_TAG_ATTEMPTS_MAX = 3;
/** Attempts to get a blob while every node that has it is busy. Each node that completes the blob can serve others. */
const ROUNDS_MAX = 300;
const BACKOFF = { firstMs: 100, maxMs: 2_000 } as const;
/** Blobs of at least this size are read from several nodes in parallel if at least two of them are idle. */
const PARALLEL_BYTES_MIN = 16 * 1024 * 1024;
const PARALLEL_NODES_MAX = 3;
const NODE_TEXT_CHARS_MAX = 120;

/**
 * Reads image content from other nodes: from the nearest node that has a blob, and among equally near nodes from the
 * least busy. If no node has the blob, a fetch lease decides which node downloads it from the registry; the others read
 * the blob from that node while it arrives.
 */
export class ContentPeers implements ContentPeersOfEngine, BlobSurveyor {
  readonly #modules: ContentPeersModules;
  readonly #coordinators: FetchCoordinators;

  constructor(modules: ContentPeersModules) {
    this.#modules = modules;
    this.#coordinators = new FetchCoordinators(modules);
  }

  async findTags(reference: string, role: 'manager' | 'worker', signal?: AbortSignal): Promise<PeerTags> {
    const peers = this.#modules.peers().filter(({ isWorker = false }) => isWorker === (role === 'worker'));
    for (let attempt = 1; ; attempt++) {
      const found = await this.#askForTags(peers, reference, role, signal);
      const isUnanswered = role === 'manager' && found.silent.length === peers.length;
      if (!isUnanswered || attempt === MANAGER_TAG_ATTEMPTS_MAX) return found;
    }
  }

  async #askForTags(
    peers: readonly Peer[],
    reference: string,
    role: 'manager' | 'worker',
    signal?: AbortSignal,
  ): Promise<PeerTags> {
    const opts = { ...this.#callOpts(signal), ...(role === 'manager' && { timeoutMs: ONLY_SOURCE_MS_MAX }) };
    const tags: PeerTag[] = [];
    const silent: PeerTags['silent'][number][] = [];
    const ask = async ({ nodeId, address }: Peer): Promise<PeerTag[]> => {
      // Require the manager role in the certificate: a worker could claim a manager's address, but not that role.
      const client = this.#modules.dialer.client('Content', address, role === 'manager' ? role : 'node');
      const reply = await client.resolve({ reference }, opts).catch(
        (error: unknown) =>
          void silent.push({
            nodeId,
            cause: printable(transportFailureOf(error)?.cause ?? messageOf(error)),
          }),
      );
      return reply?.found && isDigest(reply.digest) ? [tagOf(reply, role, nodeId)] : [];
    };
    for (let at = 0; at < peers.length; at += PEERS_PER_GROUP) {
      tags.push(...(await Promise.all(peers.slice(at, at + PEERS_PER_GROUP).map(ask))).flat());
      signal?.throwIfAborted();
    }
    return { tags, silent };
  }

  async survey(digests: readonly string[], registry: string, signal: AbortSignal): Promise<BlobHoldings> {
    const ask = ({ client }: ContentNode): Promise<Pick<HaveReply, 'digests' | 'ofRegistry'>> =>
      client
        .have({ digests, registry }, this.#callOpts(signal))
        .catch(() => ({ digests: [...digests], ofRegistry: [] }));
    const replies = [];
    for (const group of this.#groups(this.#modules.peers()))
      replies.push(...(await Promise.all(group.map(ask))));
    return {
      held: new Set(replies.flatMap((reply) => reply.digests)),
      ofRegistry: new Set(replies.flatMap((reply) => reply.ofRegistry)),
    };
  }

  allowsWorkerImages(): boolean {
    return this.#modules.allowsWorkerImages?.() ?? true;
  }

  async read(digest: string, offset: number, opts: PeerReadOpts = {}): Promise<PeerContent> {
    const request: BlobRequest = { digest, offset, ...opts };
    for (let round = 0; round < ROUNDS_MAX; round++) {
      // The first round asks all peers; each retry asks one random group.
      const attempt = await this.#readFromHolders(request, round === 0 ? Number.POSITIVE_INFINITY : 1);
      if (typeof attempt === 'object') return attempt;
      if (attempt === 'nowhere' && opts.isLastResort) break;
      const content = attempt === 'nowhere' ? await this.#acquireOrFollow(request, round > 0) : undefined;
      if (content) return content;
      await this.#modules.clock.sleep(backoffMs(BACKOFF, round, this.#modules.random), opts.signal);
    }
    return { lease: NOOP_LEASE };
  }

  async #readFromHolders(request: BlobRequest, groupsMax: number): Promise<ReadAttempt> {
    const holders = await this.#findHolders(request, groupsMax);
    const parallel = parallelStream(holders, request);
    const stream = parallel && (await awaitFirstChunk(parallel, request.signal));
    if (typeof stream === 'object') return stream;
    let attempt: ReadAttempt = 'nowhere';
    for (const holder of holders) {
      const answer = await openStream(holder, request);
      if (typeof answer === 'object') return answer;
      if (answer === 'busy') attempt = answer;
    }
    return attempt;
  }

  /**
   * Returns a lease to fetch the blob from the registry, or a stream from the node that holds the lease. Undefined:
   * wait and try again.
   */
  async #acquireOrFollow(request: BlobRequest, mayBeSomewhere: boolean): Promise<PeerContent | undefined> {
    const decision = await this.#coordinators.acquire(request.digest, request.signal);
    if ('lease' in decision) {
      const attempt = mayBeSomewhere
        ? await this.#readFromHolders(request, Number.POSITIVE_INFINITY)
        : 'nowhere';
      if (typeof attempt === 'object') return attempt;
      return attempt === 'nowhere' ? decision : undefined;
    }
    for (const peer of this.#allowedPeers(request).filter(({ nodeId }) =>
      decision.fetching.includes(nodeId),
    )) {
      const attempt = await openStream(this.#nodeOf(peer), request);
      if (typeof attempt === 'object') return attempt;
    }
    return undefined;
  }

  /** Returns the nodes that have the blob, the preferred one first. */
  async #findHolders(request: BlobRequest, groupsMax: number): Promise<BlobHolder[]> {
    for (const group of this.#groups(this.#allowedPeers(request)).take(groupsMax)) {
      const answers = await Promise.all(group.map((decision) => this.#probe(decision, request)));
      request.signal?.throwIfAborted();
      const holders = answers.filter((answer) => answer !== undefined);
      if (holders.length > 0) return sortByPreference(holders);
    }
    return [];
  }

  async #probe(
    decision: ContentNode,
    { digest, signal, isLastResort }: BlobRequest,
  ): Promise<BlobHolder | undefined> {
    const { clock } = this.#modules;
    const askedAtMs = clock.monotonicMs();
    try {
      const { digests, readsInProgress } = await decision.client.have(
        { digests: [digest] },
        { ...this.#callOpts(signal), ...(isLastResort && { timeoutMs: ONLY_SOURCE_MS_MAX }) },
      );
      const answerMs = clock.monotonicMs() - askedAtMs;
      return digests.includes(digest) ? { ...decision, reads: readsInProgress, answerMs } : undefined;
    } catch {
      return undefined;
    }
  }

  #callOpts(signal: AbortSignal | undefined): { signal?: AbortSignal; timeoutMs: number } {
    return { timeoutMs: ANSWER_MS_MAX, ...(signal && { signal }) };
  }

  #allowedPeers({ except = [] }: BlobRequest): Peer[] {
    return this.#modules.peers().filter(({ nodeId }) => !except.includes(nodeId));
  }

  #nodeOf({ nodeId, address }: Peer): ContentNode {
    return { nodeId, client: this.#modules.dialer.client('Content', address, 'node') };
  }

  /** Yields the peers in random groups, so that nodes with the same content share the load. */
  *#groups(peers: readonly Peer[]): Generator<ContentNode[]> {
    const { random } = this.#modules;
    const shuffled = peers.map((peer) => ({ peer, at: random.next() })).sort((a, b) => a.at - b.at);
    for (let at = 0; at < shuffled.length; at += PEERS_PER_GROUP) {
      yield shuffled.slice(at, at + PEERS_PER_GROUP).map(({ peer }) => this.#nodeOf(peer));
    }
  }
}

/** Reads a large blob from several idle nodes in parallel. Undefined if the blob is small or fewer than two are idle. */
function parallelStream(
  holders: readonly BlobHolder[],
  { digest, offset, size, signal }: BlobRequest,
): BlobStream | undefined {
  if (size === undefined || size - offset < PARALLEL_BYTES_MIN) return undefined;
  const idle = nearestHolders(holders).filter(({ reads }) => reads === 0);
  if (idle.length < 2) return undefined;
  const nodes = idle.slice(0, PARALLEL_NODES_MAX);
  const parallel = nodes.map((node) => rangeReaderOf(node, digest));
  const chunks = readInParallel(parallel, { from: offset, to: size }, signal);
  return { chunks, from: nodes.map(({ nodeId }) => nodeId) };
}

function tagOf(reply: ResolveReply, role: 'manager' | 'worker', holderId: string): PeerTag {
  const { digest, mediaType, size, mayHaveMoved, taggedAtMs, copiedFrom, hostname } = reply;
  const platforms = reply.platforms.map(({ architecture, os, variant }) => ({
    architecture,
    os,
    ...(variant !== '' && { variant }),
  }));
  return {
    ...{ digest, mediaType, size, platforms, mayHaveMoved, taggedAtMs, holderId },
    holder: hostname ? `${role} ${printable(hostname)} (${holderId})` : `${role} ${holderId}`,
    ...(copiedFrom && { copiedFrom: printable(copiedFrom) }),
  };
}

/** Truncates and sanitizes text from another node, because it is shown in users' terminals. */
function printable(text: string): string {
  return text.slice(0, NODE_TEXT_CHARS_MAX).replaceAll(/[^\w .()-]/g, '?');
}
