import {
  type Answers,
  type ClientPort,
  fromPostedError,
  type Request,
  type ToClient,
  type ToServer,
} from '../protocol.ts';

/** The connection to the Raft thread, shared by all modules of the client. After end() it sends nothing. */
export class RaftConnection {
  readonly #port: ClientPort;
  readonly #requests = new Map<number, PromiseWithResolvers<unknown>>();
  #lastId = 0;
  #ended: Error | undefined;

  constructor(port: ClientPort) {
    this.#port = port;
  }

  /** The reason why the connection ended; undefined while it is open. */
  get ended(): Error | undefined {
    return this.#ended;
  }

  /** `transfer` lists the buffers that move to the Raft thread instead of being copied. */
  post(message: ToServer, transfer?: readonly ArrayBuffer[]): void {
    if (this.#ended === undefined) this.#port.post(message, transfer);
  }

  /** Sends a request and resolves with its answer. */
  ask<R extends Request>(request: R): Promise<Answers[R['ask']]> {
    if (this.#ended !== undefined) return Promise.reject(this.#ended);
    this.#lastId += 1;
    const answer = Promise.withResolvers<unknown>();
    this.#requests.set(this.#lastId, answer);
    this.#port.post({ kind: 'request', id: this.#lastId, request });
    return answer.promise as Promise<Answers[R['ask']]>;
  }

  answered(message: Extract<ToClient, { readonly kind: 'reply' | 'denied' }>): void {
    const request = this.#requests.get(message.id);
    this.#requests.delete(message.id);
    if (message.kind === 'reply') request?.resolve(message.answer);
    else request?.reject(fromPostedError(message.failure));
  }

  /** Rejects all requests without an answer. */
  end(error: Error): void {
    this.#ended = error;
    const waiting = [...this.#requests.values()];
    this.#requests.clear();
    for (const { reject } of waiting) reject(error);
  }
}
