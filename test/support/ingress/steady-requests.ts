import { Agent } from 'node:https';
import { messageOf } from '#proto/base/errors.ts';
import { repeatUntil } from '../wait-for.ts';
import type { Answer, ProcessLab } from './process-lab.ts';

/** Sends requests without pause, over kept and new connections, until it is disposed of. */
export class SteadyRequests implements AsyncDisposable {
  readonly failures: string[] = [];
  readonly answers: Answer[] = [];
  readonly #agent = new Agent({ keepAlive: true, scheduling: 'fifo' });
  readonly #clients: readonly Promise<void>[];
  #answered = Promise.withResolvers<void>();
  #isStopped = false;

  constructor(lab: ProcessLab, name: string) {
    const kept = { agent: this.#agent };
    this.#clients = [kept, kept, {}].map((opts) => this.#send(() => lab.ask(name, opts)));
  }

  /** Resolves after this many further requests. */
  async more(count: number): Promise<void> {
    const total = (): number => this.answers.length + this.failures.length;
    const wanted = total() + count;
    await repeatUntil(
      () => total() >= wanted,
      () => this.#answered.promise,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#clients);
    this.#agent.destroy();
  }

  async #send(ask: () => Promise<Answer>): Promise<void> {
    while (!this.#isStopped) {
      const answer = await ask().catch(messageOf);
      if (typeof answer === 'string') this.failures.push(answer);
      else if (answer.status !== 200) this.failures.push(`status ${answer.status}`);
      else this.answers.push(answer);
      this.#answered.resolve();
      this.#answered = Promise.withResolvers();
    }
  }
}
