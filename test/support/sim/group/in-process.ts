import { ConsensusClient } from '#manager/consensus/client/consensus-client.ts';
import type { RaftModules, StateMachine } from '#manager/consensus/consensus.ts';
import { ConsensusServer } from '#manager/consensus/consensus-server.ts';
import type { ServerModules, ServerOpts } from '#manager/consensus/opts.ts';
import {
  type ClientPort,
  type ServerPort,
  type ToClient,
  type ToServer,
  toPostedError,
} from '#manager/consensus/protocol.ts';

export interface InProcessModules extends ServerModules {
  readonly stateMachine: StateMachine;
  /** Called once if consensus stops after an unrecoverable error. */
  readonly onFailure: (error: Error) => void;
}

/**
 * Starts consensus in the current thread with the given clock, disk and transport.
 */
export async function openInProcessConsensus(
  opts: ServerOpts,
  modules: InProcessModules,
): Promise<RaftModules> {
  const { core, host } = inProcessPorts();
  let running: ConsensusServer | undefined;
  const close = async (): Promise<void> => running?.[Symbol.asyncDispose]();
  const client = new ConsensusClient(opts.limits.proposalsWaitingMax, { ...modules, port: host, close });
  try {
    running = await ConsensusServer.start(opts, modules, core);
  } catch (error) {
    core.post({ kind: 'failed', failure: toPostedError(error) });
  }
  await client.started;
  return client;
}

/**
 * Returns both ends of a channel within one thread. Messages are delivered in a later microtask, so `post` never calls
 * back into its caller.
 */
export function inProcessPorts(): { core: ServerPort; host: ClientPort } {
  const toCore = new InProcessPort<ToServer>();
  const toHost = new InProcessPort<ToClient>();
  return {
    core: { post: (message) => toHost.deliver(message), onMessage: (receive) => toCore.listen(receive) },
    host: { post: (message) => toCore.deliver(message), onMessage: (receive) => toHost.listen(receive) },
  };
}

class InProcessPort<T> {
  #receive: ((message: T) => void) | undefined;
  #waiting: T[] = [];

  deliver(message: T): void {
    this.#waiting.push(message);
    if (this.#waiting.length === 1) queueMicrotask(() => this.#flush());
  }

  listen(receive: (message: T) => void): void {
    this.#receive = receive;
    queueMicrotask(() => this.#flush());
  }

  #flush(): void {
    if (this.#receive === undefined) return;
    const messages = this.#waiting;
    this.#waiting = [];
    for (const message of messages) this.#receive(message);
  }
}
