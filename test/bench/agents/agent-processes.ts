import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type AgentCounts, COUNT_EVERY_MS, type JoinQuestion, type Question } from './protocol.ts';

/** The heap of one process cannot hold the assignments of 10,000 agents. */
const PROCESSES = 4;

/** Processes with simulated agents. */
export class AgentProcesses implements AsyncDisposable {
  readonly #counts = new Map<ChildProcess, AgentCounts>();
  #failure: Error | undefined;
  #size = 0;

  /** Resolves when managers have accepted all agents. */
  async join(question: Omit<JoinQuestion, 'ask' | 'from'>, signal: AbortSignal): Promise<void> {
    const agents = Math.ceil(question.agents / PROCESSES);
    this.#size = agents * PROCESSES;
    for (let index = 0; index < PROCESSES; index++) {
      const child = fork(join(import.meta.dirname, 'agents.ts'), {
        // A session of its own, which can have the priority of a manager's.
        detached: true,
        execArgv: ['--max-semi-space-size=16'],
      });
      this.#counts.set(child, { answered: 0, running: 0 });
      child.on('message', (counts: AgentCounts) => void this.#counts.set(child, counts));
      child.once('exit', (code) => {
        this.#failure = new Error(`a process with simulated agents ended with code ${code}`);
      });
    }
    await this.#ask((index) => ({ ...question, ask: 'join', agents, from: index * agents }), signal);
  }

  /** Resolves with the number of agents when all have their session with this manager. */
  async moveTo(manager: string, signal: AbortSignal): Promise<number> {
    await this.#ask(() => ({ ask: 'move', manager }), signal);
    return this.#size;
  }

  /** Resolves when other managers than this one have accepted all agents. */
  async untilWithout(manager: string, signal: AbortSignal): Promise<void> {
    await this.#ask(() => ({ ask: 'without', manager }), signal);
  }

  async #ask(questionFor: (index: number) => Question, signal: AbortSignal): Promise<void> {
    const before = this.#sums().answered;
    for (const [index, child] of [...this.#counts.keys()].entries()) child.send(questionFor(index));
    await this.until(({ answered }) => answered === before + PROCESSES, signal);
  }

  /** Resolves when the sums over all agents fulfil a condition. */
  async until(isReached: (sums: AgentCounts) => boolean, signal: AbortSignal): Promise<void> {
    while (!isReached(this.#sums())) {
      if (this.#failure !== undefined) throw this.#failure;
      await sleep(COUNT_EVERY_MS, undefined, { signal });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#counts.keys()) {
      if (child.exitCode !== null || child.signalCode !== null) continue;
      const ended = once(child, 'exit');
      child.kill('SIGKILL');
      await ended;
    }
  }

  #sums(): AgentCounts {
    const all = [...this.#counts.values()];
    return {
      answered: all.reduce((sum, { answered }) => sum + answered, 0),
      running: all.reduce((sum, { running }) => sum + running, 0),
    };
  }
}
