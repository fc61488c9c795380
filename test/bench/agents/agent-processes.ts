import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { AgentCalls, AgentCounts, Answer, Call, JoinRequest } from './protocol.ts';

/** The heap of one process cannot hold the assignments of 10,000 agents. */
const AGENTS_PER_PROCESS_MAX = 2_500;
const PROCESSES_MIN = 2;

type ResultOf<Name extends keyof AgentCalls> = Awaited<ReturnType<AgentCalls[Name]>>;

/** Processes with simulated agents. */
export class AgentProcesses implements AsyncDisposable {
  readonly #children: ChildProcess[] = [];
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  #calls = 0;

  get pids(): number[] {
    return this.#children.flatMap(({ pid }) => pid ?? []);
  }

  /** Resolves when managers have accepted all agents. */
  async join(request: Omit<JoinRequest, 'from'>): Promise<void> {
    const length = Math.max(PROCESSES_MIN, Math.ceil(request.agents / AGENTS_PER_PROCESS_MAX));
    const agents = Math.ceil(request.agents / length);
    await Promise.all(
      Array.from({ length }, (_, index) =>
        this.#call(this.#fork(), 'join', [{ ...request, agents, from: index * agents }]),
      ),
    );
  }

  /** Returns the answer of each process. Throws if one has ended. */
  async ask<Name extends keyof AgentCalls>(
    name: Name,
    ...args: Parameters<AgentCalls[Name]>
  ): Promise<ResultOf<Name>[]> {
    return (await Promise.all(
      this.#children.map((child) => this.#call(child, name, args)),
    )) as ResultOf<Name>[];
  }

  async counts(): Promise<AgentCounts> {
    const all = await this.ask('counts');
    return all.reduce((a, b) => ({ running: a.running + b.running, started: a.started + b.started }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#children) {
      if (child.exitCode !== null || child.signalCode !== null) continue;
      const ended = once(child, 'exit');
      child.kill('SIGKILL');
      await ended;
    }
  }

  #fork(): ChildProcess {
    const child = fork(join(import.meta.dirname, 'agents.ts'), {
      // A session of its own, which can have the priority of a manager's.
      detached: true,
      execArgv: ['--max-semi-space-size=16'],
    });
    child.on('message', ({ id, result }: Answer) => this.#waiting.get(id)?.resolve(result));
    child.once('exit', (code) => {
      const failure = new Error(`a process with simulated agents ended with code ${code}`);
      for (const { reject } of this.#waiting.values()) reject(failure);
    });
    this.#children.push(child);
    return child;
  }

  #call(child: ChildProcess, name: Call['name'], args: Call['args']): Promise<unknown> {
    const id = ++this.#calls;
    const answer = Promise.withResolvers<unknown>();
    this.#waiting.set(id, answer);
    child.send({ id, name, args } satisfies Call, (error) => error && answer.reject(error));
    return answer.promise.finally(() => this.#waiting.delete(id));
  }
}
