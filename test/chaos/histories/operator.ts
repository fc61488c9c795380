import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { CONTROL_PORT, clientOf } from '#deploy/local/cluster.ts';
import { callApi } from '#proto/api/client.ts';
import type { ProblemView } from '#proto/api/observing.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { type DockerAnswer, DockerCli } from '#test/support/docker-cli.ts';
import { timeLimit } from '#test/support/wait-for.ts';
import type { Lab } from '../lab.ts';

/** What has not happened after this time will not happen. It covers a failover on a busy machine. */
const PATIENCE_MS = 240_000;
const POLL_MS = 1_000;

interface OperatorOpts {
  readonly checkout: string;
  /** The working directory of commands. */
  readonly folder: string;
}

interface OperatorModules {
  readonly lab: Lab;
  readonly note: (line: string) => void;
  readonly interrupt: AbortSignal;
}

/** Changes the cluster by commands. It looks and waits through the API, which costs far less. */
export class Operator implements Disposable {
  manager = 'm1';
  readonly #opts: OperatorOpts;
  readonly #modules: OperatorModules;
  readonly #cli: DockerCli;

  constructor(opts: OperatorOpts, modules: OperatorModules) {
    this.#opts = opts;
    this.#modules = modules;
    this.#cli = new DockerCli(modules.lab.cluster.name);
  }

  async try(command: string, node = this.manager): Promise<DockerAnswer> {
    const { lab, note } = this.#modules;
    note(`${node}$ ${command}`);
    const env = {
      PATH: join(this.#opts.checkout, 'deploy/bin'),
      DOCKER_HOST: `unix://${lab.cluster.node(node).socket}`,
    };
    const answer = await this.#cli.step(`exec ${command}`, { cwd: this.#opts.folder, env });
    if (answer.code !== 0) note(`  exit ${answer.code}: ${(answer.out + answer.err).trim()}`);
    return answer;
  }

  /** Throws if the command fails: a history of refused commands would break no rule. */
  async run(command: string, node = this.manager): Promise<void> {
    if (!(await this.runIfKnown(command, node))) throw new Error(`"${command}" is unknown`);
  }

  /** Like `run`, but returns false if the checkout is too old for the command. */
  async runIfKnown(command: string, node = this.manager): Promise<boolean> {
    const { code, err } = await this.try(command, node);
    if (code !== 0 && !/unknown (command|option)/.test(err)) throw new Error(`"${command}" has failed`);
    return code === 0;
  }

  async join(node: string): Promise<void> {
    const { JoinTokens } = await callApi(this.#client(), 'GET /swarm');
    const { address } = this.#modules.lab.cluster.node(this.manager);
    await this.run(`docker swarm join --token ${JoinTokens.Worker} ${address}:${CONTROL_PORT}`, node);
  }

  /** Returns the problems with their effects, except for those of these kinds. */
  async problems(ignored: readonly string[] = []): Promise<ProblemView[]> {
    const { Problems } = await callApi(this.#client(), 'GET /shoal/status', { signal: timeLimit() });
    const counts = ({ Kind }: ProblemView): boolean => !ignored.includes(Kind);
    return Problems.filter(counts).flatMap((problem) => [problem, ...problem.Effects.filter(counts)]);
  }

  /** Returns the volumes that services use. */
  async volumes(): Promise<VolumeView[]> {
    return (await this.allVolumes()).filter(({ Users, Followed }) => Followed && Users.length > 0);
  }

  allVolumes(): Promise<readonly VolumeView[]> {
    return callApi(this.#client(), 'GET /shoal/volumes', { signal: timeLimit() });
  }

  async untilManaged(): Promise<void> {
    await this.until('the manager answers', async () => (await this.nodeStates()).length > 0);
  }

  /** Whether the three nodes of production, and the volumes of its services, are ready. */
  async isWhole(): Promise<boolean> {
    if ((await this.nodeStates()).join() !== 'ready,ready,ready') return false;
    return (await this.volumes()).every(({ State }) => State === 'ready');
  }

  async untilWhole(): Promise<void> {
    await this.until('all nodes and volumes are ready', () => this.isWhole());
  }

  /** Returns the states of all nodes; none while the manager does not answer. */
  async nodeStates(): Promise<string[]> {
    const nodes = await callApi(this.#client(), 'GET /nodes', { signal: timeLimit() }).catch(() => []);
    return nodes.map(({ Status }) => Status.State);
  }

  /** Returns whether the condition has come to hold in time. */
  async sees(holds: () => Promise<boolean> | boolean, withinMs = PATIENCE_MS): Promise<boolean> {
    const untilMs = performance.now() + withinMs;
    while (!(await holds())) {
      if (performance.now() > untilMs) return false;
      await this.wait(POLL_MS);
    }
    return true;
  }

  async until(what: string, holds: () => Promise<boolean> | boolean): Promise<void> {
    if (!(await this.sees(holds))) throw new Error(`not within ${PATIENCE_MS / 1_000} s: ${what}`);
  }

  async wait(durationMs: number): Promise<void> {
    await sleep(durationMs);
    this.#modules.interrupt.throwIfAborted();
  }

  [Symbol.dispose](): void {
    this.#cli[Symbol.dispose]();
  }

  #client(): ReturnType<typeof clientOf> {
    return clientOf(this.#modules.lab.cluster.node(this.manager));
  }
}
