import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import { PacketSocket } from '../linux/processes/seqpacket.ts';

/** The container's output is paused while any client has this many unread bytes. */
const BEHIND_BYTES_MAX = 1024 * 1024;
/**
 * Once the output is no longer paused, a client with more unread bytes is disconnected. This leaves room for all that an
 * ended process can have left in its two pipes, of at most 1 MiB each, and in conmon's socket.
 */
const LAST_BYTES_MAX = 4 * BEHIND_BYTES_MAX;

/** conmon sends 8 KiB at a time. Packets that have arrived together are passed on together, up to about this size. */
const JOINED_BYTES = 128 * 1024;

interface OutputChunk {
  readonly stream: 'stdout' | 'stderr';
  readonly data: Buffer;
}

/** A client's connection to the streams of a container. */
export interface Attachment {
  /** Ends when the container's process ends, or after `close`. */
  readonly output: AsyncIterable<OutputChunk>;
  /**
   * Resolves when the container has received the data; waits if the container has not started yet. Data written after the
   * container has exited is dropped.
   */
  write(data: Uint8Array): Promise<void>;
  /** Ends this client's input. A container with `StdinOnce` then reads an end of file. */
  endInput(): Promise<void>;
  close(): void;
}

const CLIENT_WAIT_MS_MAX = 60_000;

/**
 * The streams of one container, shared by all attached clients over one connection to its conmon. The connection is
 * made when a client attaches, before the process starts, so that no output is missed.
 */
export class ContainerIo {
  readonly #stdinOnce: boolean;
  readonly #attached = new WakeSignal();
  #session: Session;

  /** `stdinOnce`: standard input closes when the first client that writes to it ends. */
  constructor(opts: { stdinOnce: boolean }) {
    this.#stdinOnce = opts.stdinOnce;
    this.#session = new Session(opts.stdinOnce);
  }

  /** `path`: conmon's socket if the container is already running. */
  attach(path: string | undefined): Attachment {
    const attachment = this.#session.attach();
    this.#attached.up();
    if (path !== undefined) this.#session.connect(path);
    return attachment;
  }

  async waitForClient(clock: Pick<Clock, 'timer'>, signal: AbortSignal): Promise<void> {
    if (!this.hasClients) await this.#attached.within(CLIENT_WAIT_MS_MAX, clock, signal);
    if (!this.hasClients)
      throw new ShoalError(
        'DEADLINE_EXCEEDED',
        `no client has attached in ${CLIENT_WAIT_MS_MAX / 1_000} s, so the command was not started`,
      );
  }

  get hasClients(): boolean {
    return this.#session.isWanted;
  }

  /** Resolves when the clients that are attached now have closed their attachments. */
  clientsClosed(): Promise<unknown> {
    return Promise.all(this.#session.closings());
  }

  /** Resolves after `exit`, when the clients that attach to this run from now on have closed their attachments. */
  async laterClientsClosed(exit: Promise<unknown>): Promise<unknown> {
    const session = this.#session;
    const earlier = session.closings();
    await exit;
    return await Promise.all(session.closings().difference(earlier));
  }

  connect(path: string): void {
    this.#session.connect(path);
  }

  /**
   * Call this when the process has ended or failed to start. Attached clients still receive the remaining output;
   * new clients belong to the next run.
   */
  finish(): void {
    this.#session.finish();
    this.#session = new Session(this.#stdinOnce);
  }

  /** Disconnects all clients because the engine stops. The container keeps running. */
  close(): void {
    this.#session.close();
  }

  /**
   * For the rest of this run, slow clients do not pause the output. Call this when the process is killed or has ended:
   * conmon reports the exit only after it has passed on the last output.
   */
  stopWaitingForClients(): void {
    this.#session.stopWaiting();
  }
}

/** The streams of one run of a container. */
class Session {
  readonly #stdinOnce: boolean;
  readonly #clients = new Set<Client>();
  /** Also of clients that still read after the run has ended. */
  readonly #closings = new Set<Promise<unknown>>();
  #connection: PacketSocket | undefined;
  #waitsForClients = true;
  /** Resolves with the next connection, or with undefined if the run ends without one. */
  #next = Promise.withResolvers<PacketSocket | undefined>();

  constructor(stdinOnce: boolean) {
    this.#stdinOnce = stdinOnce;
  }

  get isWanted(): boolean {
    return this.#clients.size > 0;
  }

  attach(): Attachment {
    const client = new Client(() => this.#resumeIfAllKeepUp());
    this.#clients.add(client);
    this.#closings.add(client.closed.promise);
    const connection = async (): Promise<PacketSocket | undefined> => this.#connection ?? this.#next.promise;
    return {
      output: client,
      write: async (data) => (await connection())?.write(data).catch(() => undefined),
      endInput: async () => {
        if (this.#stdinOnce) (await connection())?.socket.end();
      },
      close: () => {
        client.closed.resolve();
        this.#closings.delete(client.closed.promise);
        this.#leave(client);
      },
    };
  }

  closings(): Set<Promise<unknown>> {
    return new Set(this.#closings);
  }

  connect(path: string): void {
    if (this.#connection) return;
    const connection = new PacketSocket(path);
    this.#connection = connection;
    this.#next.resolve(connection);
    this.#next = Promise.withResolvers();
    connection.socket.on('data', (packet: Buffer) => this.#receive(packet, connection));
    connection.socket.on('error', () => connection.socket.destroy());
    connection.socket.once('end', () => connection.socket.destroy());
    connection.socket.once('close', () => this.#ended(connection));
  }

  /** Ends the clients' output, unless conmon is connected: that connection ends by itself after the last output. */
  finish(): void {
    if (this.#connection === undefined) this.#endAll();
  }

  close(): void {
    this.#endAll();
    this.#connection?.socket.destroy();
  }

  stopWaiting(): void {
    this.#waitsForClients = false;
    this.#connection?.socket.resume();
  }

  #dropSlowClients(): void {
    for (const client of this.#clients) if (client.bytesBehind > LAST_BYTES_MAX) this.#leave(client);
  }

  #ended(connection: PacketSocket): void {
    if (this.#connection !== connection) return;
    this.#connection = undefined;
    this.#endAll();
  }

  #endAll(): void {
    this.#next.resolve(undefined);
    for (const client of this.#clients) client.end();
    this.#clients.clear();
  }

  #receive(first: Buffer, connection: PacketSocket): void {
    const packets = [first];
    for (let bytes = first.length; bytes < JOINED_BYTES;) {
      const packet = connection.maybeRead();
      if (packet === undefined) break;
      packets.push(packet);
      bytes += packet.length;
    }
    for (const chunk of chunksOf(packets)) this.#spread(chunk);
  }

  #spread(chunk: OutputChunk): void {
    for (const client of this.#clients) client.push(chunk);
    if (!this.#waitsForClients) this.#dropSlowClients();
    else if (!this.#allKeepUp()) this.#connection?.socket.pause();
  }

  #allKeepUp(): boolean {
    return [...this.#clients].every(({ bytesBehind }) => bytesBehind < BEHIND_BYTES_MAX);
  }

  #resumeIfAllKeepUp(): void {
    if (this.#connection?.socket.isPaused() && this.#allKeepUp()) this.#connection.socket.resume();
  }

  #leave(client: Client): void {
    client.end();
    this.#clients.delete(client);
    this.#resumeIfAllKeepUp();
    // Disconnecting would close the standard input of a `StdinOnce` container, which later clients may still need.
    if (this.#clients.size > 0 || this.#stdinOnce) return;
    const connection = this.#connection;
    this.#connection = undefined;
    connection?.socket.destroy();
  }
}

/** Joins neighbouring packets of one stream. The first byte of a packet names the stream: 2 is stdout, 3 is stderr. */
function* chunksOf(packets: readonly Buffer[]): Generator<OutputChunk> {
  const parts: Buffer[] = [];
  for (const [index, packet] of packets.entries()) {
    parts.push(packet.subarray(1));
    if (packets[index + 1]?.[0] === packet[0]) continue;
    yield { stream: packet[0] === 3 ? 'stderr' : 'stdout', data: Buffer.concat(parts.splice(0)) };
  }
}

/** The queue of output that one client has not read yet. */
class Client implements AsyncIterable<OutputChunk> {
  bytesBehind = 0;
  readonly closed = Promise.withResolvers<void>();
  readonly #chunks: OutputChunk[] = [];
  readonly #onRead: () => void;
  #ended = false;
  #wake: () => void = () => undefined;

  constructor(onRead: () => void) {
    this.#onRead = onRead;
  }

  push(chunk: OutputChunk): void {
    this.bytesBehind += chunk.data.length;
    this.#chunks.push(chunk);
    this.#wake();
  }

  end(): void {
    this.#ended = true;
    this.#wake();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<OutputChunk> {
    for (;;) {
      const chunk = this.#chunks.shift();
      if (chunk) {
        this.bytesBehind -= chunk.data.length;
        this.#onRead();
        yield chunk;
      } else if (this.#ended) return;
      else
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
    }
  }
}
