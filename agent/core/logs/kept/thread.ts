import { Worker } from 'node:worker_threads';
import type { CompressJob, CompressResult } from './compress.ts';
import type { LogQuery, StepFacts, StepResult } from './search/search.ts';

export interface SearchStep extends StepFacts {
  /** Given with the first step of each search. */
  readonly start?: { readonly folder: string; readonly query: LogQuery; readonly spans: StepResult['spans'] };
}

/** The calls that a thread answers. */
export interface ThreadCalls {
  compress(job: CompressJob): CompressResult;
  search(step: SearchStep): StepResult;
}

/** Lines live shortly, so a small young generation costs little time and bounds the memory of each thread. */
const YOUNG_MB = 4;

/** A thread that answers one call at a time. Disposing of it ends it even in the middle of a regular expression. */
export class LogThread implements AsyncDisposable {
  readonly #worker = new Worker(new URL('./worker.ts', import.meta.url), {
    name: 'shoal-logs',
    resourceLimits: { maxYoungGenerationSizeMb: YOUNG_MB },
  });
  #call: PromiseWithResolvers<unknown> | undefined;
  #failure: Error | undefined;

  constructor() {
    this.#worker.on('message', (result) => this.#call?.resolve(result));
    this.#worker.on('error', (error) => void this.end(error as Error));
    this.#worker.on('exit', () => void this.end(new Error('the thread for logs has ended')));
  }

  get isAlive(): boolean {
    return this.#failure === undefined;
  }

  async call<Kind extends keyof ThreadCalls>(
    kind: Kind,
    request: Parameters<ThreadCalls[Kind]>[0],
  ): Promise<ReturnType<ThreadCalls[Kind]>> {
    if (this.#failure) throw this.#failure;
    this.#call = Promise.withResolvers();
    this.#worker.postMessage({ kind, request });
    return (await this.#call.promise) as ReturnType<ThreadCalls[Kind]>;
  }

  /** Ends the thread. The running call and later ones throw `reason`. */
  async end(reason: Error): Promise<void> {
    this.#failure ??= reason;
    this.#call?.reject(this.#failure);
    await this.#worker.terminate();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.end(new Error('the thread for logs was stopped'));
  }
}
