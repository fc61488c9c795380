import { closeSync, constants, openSync, rmSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { messageOf } from '#proto/base/errors.ts';
import { acceptOn, listenOn, rawSocket, SOCKET_CONSTANTS, unixAddress } from '../../core/linux/sys.ts';
import type { TunnelReply } from './config.ts';
import type { Source } from './poller.ts';

/**
 * The socket through which the daemon controls the tunnel process. Each new connection, and each message on it, makes
 * the process read its configuration again and answer with one line. The connection stays open, so that the daemon
 * learns when the process ends.
 */
export class ControlSocket {
  /** Replaced by a new array at each change, so that the main loop notices it by identity. */
  sources: readonly Source[];
  readonly #apply: () => TunnelReply;
  readonly #listening: Source;
  readonly #received = Buffer.alloc(4_096);
  #connection: number | undefined;

  /** `apply` reads the configuration file and applies it. */
  constructor(path: string, apply: () => TunnelReply) {
    this.#apply = apply;
    rmSync(path, { force: true });
    const { AF_UNIX, STREAM, NONBLOCK, CLOEXEC } = SOCKET_CONSTANTS;
    const descriptor = rawSocket.open(AF_UNIX, STREAM | NONBLOCK | CLOEXEC, 0);
    const folder = openSync(dirname(path), constants.O_DIRECTORY);
    rawSocket.bind(descriptor, unixAddress(`/proc/self/fd/${folder}/${basename(path)}`));
    closeSync(folder);
    listenOn(descriptor);
    this.#listening = { descriptor, serve: () => this.#accept() };
    this.sources = [this.#listening];
  }

  #accept(): void {
    const descriptor = acceptOn(this.#listening.descriptor);
    if (descriptor === undefined) return;
    // Only one daemon controls the process: the one that connected last.
    this.#end();
    this.#connection = descriptor;
    this.sources = [this.#listening, { descriptor, serve: () => this.#receive(descriptor) }];
    this.#answer(descriptor);
  }

  #receive(descriptor: number): void {
    if (descriptor !== this.#connection) return;
    try {
      const length = rawSocket.receive(descriptor, this.#received);
      if (length === 0) this.#end();
      else if (length !== undefined) this.#answer(descriptor);
    } catch {
      this.#end();
    }
  }

  #answer(descriptor: number): void {
    const reply = Buffer.from(`${JSON.stringify(this.#result())}\n`);
    try {
      rawSocket.send(descriptor, reply);
    } catch {
      this.#end();
    }
  }

  /** The process continues with its last configuration if the new one is unreadable. */
  #result(): TunnelReply {
    try {
      return this.#apply();
    } catch (error) {
      return { pid: process.pid, failures: { 0: `cannot apply the configuration: ${messageOf(error)}` } };
    }
  }

  #end(): void {
    if (this.#connection !== undefined) closeSync(this.#connection);
    this.#connection = undefined;
    this.sources = [this.#listening];
  }
}
