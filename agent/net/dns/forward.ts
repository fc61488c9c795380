import dgram from 'node:dgram';
import net, { isIP, isIPv6 } from 'node:net';
import type { Clock } from '#proto/base/clock.ts';
import type { Random } from '#proto/base/random.ts';
import { errorResponseTo, REFUSED, responseCodeOf, SERVER_FAILURE } from './answers.ts';

/** Time in which a nameserver must answer before the next one is asked. */
const ANSWER_MS_MAX = 2_000;
/** A nameserver that did not answer is tried last for this long, because clients give up after 5 s. */
const SILENT_MS = 60_000;
/**
 * Maximum number of nameservers remembered as unresponsive: more than all containers of a node use. Beyond it, the oldest
 * entry is dropped.
 */
const SILENT_MAX = 1_000;
const MESSAGE_BYTES_MAX = 65_535;

export interface ForwarderModules {
  readonly clock: Pick<Clock, 'timer' | 'monotonicMs'>;
  readonly random: Random;
}

export interface ForwarderOpts {
  /** Port of the nameservers. */
  readonly port: number;
}

/** Forwards queries to nameservers in order until one answers, with the client's transport (UDP or TCP). */
export class Forwarder {
  readonly #opts: ForwarderOpts;
  readonly #modules: ForwarderModules;
  /** For each unresponsive nameserver, the time at which it last failed to answer. */
  readonly #silentAtMs = new Map<string, number>();

  constructor(opts: ForwarderOpts, modules: ForwarderModules) {
    this.#opts = opts;
    this.#modules = modules;
  }

  /** Returns the first usable answer, with the id of the query; otherwise a server failure. */
  async ask(
    query: Buffer,
    transport: 'udp' | 'tcp',
    upstreams: readonly string[],
  ): Promise<Buffer | undefined> {
    return (await this.#askEach(query, transport, upstreams)) ?? errorResponseTo(query, SERVER_FAILURE);
  }

  async #askEach(
    query: Buffer,
    transport: 'udp' | 'tcp',
    upstreams: readonly string[],
  ): Promise<Buffer | undefined> {
    let poor: Buffer | undefined;
    for (const upstream of this.#ordered(upstreams)) {
      const answer = await this.#askOne(query, transport, upstream);
      this.#noteSilence(upstream, answer === undefined);
      if (answer === undefined) continue;
      query.copy(answer, 0, 0, 2);
      if (responseCodeOf(answer) !== SERVER_FAILURE && responseCodeOf(answer) !== REFUSED) return answer;
      poor ??= answer;
    }
    return poor;
  }

  /** Returns the nameservers in the given order, but recently unresponsive ones last. */
  #ordered(upstreams: readonly string[]): string[] {
    const sinceMs = this.#modules.clock.monotonicMs() - SILENT_MS;
    const isSilent = (upstream: string): boolean => (this.#silentAtMs.get(upstream) ?? -Infinity) > sinceMs;
    const addresses = upstreams.filter((upstream) => isIP(upstream) !== 0);
    return [
      ...addresses.filter((upstream) => !isSilent(upstream)),
      ...addresses.filter((upstream) => isSilent(upstream)),
    ];
  }

  #noteSilence(upstream: string, isSilent: boolean): void {
    this.#silentAtMs.delete(upstream);
    if (!isSilent) return;
    this.#silentAtMs.set(upstream, this.#modules.clock.monotonicMs());
    const [oldest] = this.#silentAtMs.keys();
    if (this.#silentAtMs.size > SILENT_MAX && oldest !== undefined) this.#silentAtMs.delete(oldest);
  }

  /** Uses a new socket with a random port and query id for each query, which makes forged answers unlikely. */
  #askOne(query: Buffer, transport: 'udp' | 'tcp', upstream: string): Promise<Buffer | undefined> {
    const upstreamQuery = Buffer.from(query);
    Buffer.from(this.#modules.random.bytes(2)).copy(upstreamQuery);
    return new Promise((resolve) => {
      const finish = (answer: Buffer | undefined): void => {
        cancel();
        close();
        resolve(answer);
      };
      const isOurs = (answer: Buffer): boolean =>
        answer.length >= 12 && answer.readUInt16BE() === upstreamQuery.readUInt16BE();
      const hear = (answer: Buffer): void => {
        if (isOurs(answer)) finish(Buffer.from(answer));
      };
      const start = transport === 'udp' ? askByUdp : askByTcp;
      const close = start(upstreamQuery, upstream, this.#opts.port, hear, () => finish(undefined));
      const cancel = this.#modules.clock.timer(ANSWER_MS_MAX, () => finish(undefined));
    });
  }
}

type Ask = (
  query: Buffer,
  upstream: string,
  port: number,
  hear: (answer: Buffer) => void,
  fail: () => void,
) => () => void;

const askByUdp: Ask = (query, upstream, port, hear, fail) => {
  const socket = dgram.createSocket(isIPv6(upstream) ? 'udp6' : 'udp4');
  let closed = false;
  socket.on('message', hear);
  socket.on('error', fail);
  // Node also calls this function if the connection fails, and then emits no 'error' event.
  socket.connect(port, upstream, (error?: Error) => {
    if (closed) return;
    if (error) fail();
    else socket.send(query);
  });
  return () => {
    if (closed) return;
    closed = true;
    socket.close();
  };
};

const askByTcp: Ask = (query, upstream, port, hear, fail) => {
  const socket = net.connect(port, upstream);
  const messages = new TcpMessages(hear);
  socket.on('data', (chunk: Buffer) => messages.take(chunk));
  socket.on('error', fail);
  socket.on('close', fail);
  socket.write(withLengthPrefix(query));
  return () => {
    socket.destroy();
  };
};

/** Adds the length prefix of DNS messages on TCP (RFC 1035, 4.2.2). */
export function withLengthPrefix(message: Buffer): Buffer {
  const length = Buffer.alloc(2);
  length.writeUInt16BE(message.length);
  return Buffer.concat([length, message]);
}

/** Splits a TCP stream into DNS messages. */
export class TcpMessages {
  readonly #onMessage: (message: Buffer) => void;
  #waiting: Buffer = Buffer.alloc(0);

  constructor(onMessage: (message: Buffer) => void) {
    this.#onMessage = onMessage;
  }

  take(chunk: Buffer): void {
    let rest = Buffer.concat([this.#waiting, chunk]);
    while (rest.length >= 2 && rest.length >= 2 + rest.readUInt16BE()) {
      const end = 2 + rest.readUInt16BE();
      this.#onMessage(rest.subarray(2, end));
      rest = rest.subarray(end);
    }
    this.#waiting = rest.subarray(0, MESSAGE_BYTES_MAX + 2);
  }
}
