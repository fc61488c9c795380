import type { Clock } from '#proto/base/clock.ts';
import { runNftScript } from './net-program.ts';
import { NftProcess, type NftProcessOpts } from './nft-process.ts';

export interface NftPoolOpts extends NftProcessOpts {
  /** Processes that run at the same time. For another one, the process that has been idle longest ends. */
  readonly processesMax: number;
}

export const NFT_POOL_DEFAULTS: NftPoolOpts = {
  answerMsMax: 5_000,
  idleMs: 60_000,
  waitingMax: 1_000,
  processesMax: 64,
};

/** Keeps one `nft` running for each namespace whose table changes often. */
export class NftPool implements AsyncDisposable {
  readonly #opts: NftPoolOpts;
  readonly #clock: Pick<Clock, 'timer'>;
  /** By namespace, the most recently used last. */
  readonly #processes = new Map<string | undefined, NftProcess>();
  /** Processes that get no more commands and have not ended yet, with their namespaces. */
  readonly #ending = new Map<NftProcess, string | undefined>();

  constructor(opts: NftPoolOpts, modules: { readonly clock: Pick<Clock, 'timer'> }) {
    this.#opts = opts;
    this.#clock = modules.clock;
  }

  /** Runs one command line as one transaction; see NftProcess.run(). */
  async run(netns: string | undefined, command: string): Promise<string | undefined> {
    const process = this.#processes.get(netns) ?? this.#start(netns);
    this.#processes.delete(netns);
    this.#processes.set(netns, process);
    return await process.run(command);
  }

  /** Runs a script of any length as one transaction. Returns the error message, or undefined on success. */
  async load(netns: string | undefined, script: string): Promise<string | undefined> {
    return await runNftScript(netns, script, [], { clock: this.#clock });
  }

  /** Ends all processes in a namespace: the namespace exists as long as a process is in it. */
  async release(netns: string | undefined): Promise<void> {
    const ending = [...this.#ending].filter(([, place]) => place === netns);
    await Promise.all(ending.map(([process]) => process.close()));
    await this.#processes.get(netns)?.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(
      [...this.#processes.values(), ...this.#ending.keys()].map((process) => process.close()),
    );
  }

  #start(netns: string | undefined): NftProcess {
    if (this.#processes.size >= this.#opts.processesMax) this.#closeOldest();
    const process: NftProcess = new NftProcess(this.#opts, {
      clock: this.#clock,
      netns,
      onEnd: () => this.#retire(netns, process),
    });
    return process;
  }

  #closeOldest(): void {
    for (const [netns, process] of this.#processes) {
      if (!process.idle) continue;
      this.#retire(netns, process);
      return;
    }
  }

  /** Gives a process no more commands, and ends it. */
  #retire(netns: string | undefined, process: NftProcess): void {
    if (this.#processes.get(netns) === process) this.#processes.delete(netns);
    this.#ending.set(process, netns);
    void process.close().then(() => this.#ending.delete(process));
  }
}
