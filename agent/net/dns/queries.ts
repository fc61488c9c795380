import packet, { type DecodedPacket, type Packet } from 'dns-packet';
import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import {
  answerTo,
  encodeWithin,
  errorResponseTo,
  FORMAT_ERROR,
  isResponse,
  NO_ERROR,
  NOT_IMPLEMENTED,
  opcodeOf,
  REFUSED,
  type ResolvableNames,
  reply,
  SERVER_FAILURE,
  udpBytesMax,
} from './answers.ts';
import { ANSWER_CACHE_DEFAULTS, AnswerCache } from './cache.ts';
import type { Forwarder } from './forward.ts';
import { hasRoomForCounts } from './message.ts';
import { FairShares } from './shares.ts';

/** The container that sent a query, with the names that it may resolve. */
export interface QueryingContainer {
  readonly names: ResolvableNames;
  /** Nameservers for all other names, in order; none for a container that must not reach the outside. */
  readonly upstreams: readonly string[];
  /** The container's resolv.conf sets `ndots`. As in Docker, names without a dot are then not forwarded. */
  readonly setsNdots?: boolean;
  /** Gets each response of a nameserver. The container gets it when this has ended. */
  readonly onAnswer?: (response: Buffer) => Promise<void> | void;
}

export interface QueryHandlerModules {
  /** Returns the container with this source address; undefined if there is none. */
  readonly containerAt: (source: string) => QueryingContainer | undefined;
  readonly forwarder: Pick<Forwarder, 'ask'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly log: Log;
}

export type Transport = 'udp' | 'tcp';

const MESSAGE_BYTES_MAX = 65_535;
/** Maximum number of queries waiting for upstream nameservers. Further queries get a server failure at once. */
const FORWARDS_MAX = 1_024;
/** Time between two log messages about containers that have too many queries waiting. */
const WARNING_MS = 60_000;

/** Answers encoded DNS queries: container names from the directory, others by asking nameservers. */
export class QueryHandler {
  readonly #modules: QueryHandlerModules;
  readonly #cache: AnswerCache;
  readonly #forwards = new FairShares(FORWARDS_MAX);
  #turn = 0;
  #warnedAtMs = -Infinity;

  constructor(modules: QueryHandlerModules) {
    this.#modules = modules;
    this.#cache = new AnswerCache(ANSWER_CACHE_DEFAULTS, modules);
  }

  /** Returns the encoded answer, or undefined if the message needs none. Never rejects. */
  async answer(query: Buffer, source: string, transport: Transport): Promise<Buffer | undefined> {
    if (isResponse(query)) return undefined;
    if (opcodeOf(query) !== 0) return errorResponseTo(query, NOT_IMPLEMENTED);
    const decoded = decode(query);
    if (decoded === undefined) return errorResponseTo(query, FORMAT_ERROR);
    try {
      const asker = this.#modules.containerAt(source);
      if (asker === undefined) return errorResponseTo(query, REFUSED);
      const bytesMax = transport === 'udp' ? udpBytesMax(decoded) : MESSAGE_BYTES_MAX;
      const own = answerTo(decoded, asker.names, this.#turn++) ?? maybeEmpty(decoded, asker);
      if (own !== undefined) return encodeWithin(own, bytesMax);
      const { upstreams } = asker;
      if (upstreams.length === 0) return encodeWithin(reply(decoded, SERVER_FAILURE), bytesMax);
      const kept = this.#cache.find(query, upstreams, bytesMax);
      const response = kept ?? (await this.#forward(query, source, transport, upstreams));
      if (response !== undefined) await asker.onAnswer?.(response);
      return response;
    } catch (error) {
      this.#modules.log.warn('cannot respond to a DNS query', { err: messageOf(error), source });
      return errorResponseTo(query, SERVER_FAILURE);
    }
  }

  async #forward(
    query: Buffer,
    source: string,
    transport: Transport,
    upstreams: readonly string[],
  ): Promise<Buffer | undefined> {
    using place = this.#forwards.take(source);
    if (place === undefined) {
      this.#warn(source);
      return errorResponseTo(query, SERVER_FAILURE);
    }
    const answer = await this.#modules.forwarder.ask(query, transport, upstreams);
    if (answer !== undefined) this.#cache.add(query, upstreams, answer);
    return answer;
  }

  #warn(source: string): void {
    const nowMs = this.#modules.clock.monotonicMs();
    if (nowMs < this.#warnedAtMs + WARNING_MS) return;
    this.#warnedAtMs = nowMs;
    this.#modules.log.warn('a container has too many DNS queries waiting for nameservers, refusing more', {
      source,
    });
  }
}

/**
 * If the container sets `ndots`, returns an empty answer to an address query for a name without a dot, as Docker does, so
 * that the client tries its search domains.
 */
function maybeEmpty(query: DecodedPacket, asker: QueryingContainer): Packet | undefined {
  const { name = '', type } = query.questions?.[0] ?? {};
  const isAddress = type === 'A' || type === 'AAAA';
  return isAddress && !name.includes('.') && asker.setsNdots ? reply(query, NO_ERROR) : undefined;
}

function decode(query: Buffer): DecodedPacket | undefined {
  if (!hasRoomForCounts(query)) return undefined;
  try {
    return packet.decode(query);
  } catch {
    return undefined;
  }
}
