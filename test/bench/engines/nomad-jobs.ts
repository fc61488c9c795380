import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { IMAGE, STOPPABLE_COMMAND } from './image.ts';
import { Polling, type PollingOpts } from './polling.ts';
import type { Orchestrator } from './services.ts';

const TASK = 'task';
/** Label of every container that Nomad starts. */
const LABEL = 'com.hashicorp.nomad.alloc_id';
const MINUTE_NS = 60e9;

interface Allocation {
  readonly DesiredStatus: string;
  readonly JobVersion: number;
  readonly TaskStates: Partial<Record<string, { readonly State: string; readonly Restarts: number }>> | null;
}

/** A client for Nomad's HTTP API on a Unix socket. */
export class NomadClient {
  readonly #socket: string;
  readonly #signal: AbortSignal;

  constructor(socket: string, signal: AbortSignal) {
    this.#socket = socket;
    this.#signal = signal;
  }

  async call<T>(method: string, path: string, body?: object): Promise<T> {
    const call = request({ socketPath: this.#socket, method, path: `/v1${path}`, signal: this.#signal });
    call.end(body && JSON.stringify(body));
    const [response] = (await once(call, 'response')) as [IncomingMessage];
    const reply = await text(response);
    if (response.statusCode !== 200) throw new Error(`nomad: ${method} ${path}: ${reply}`);
    return JSON.parse(reply) as T;
  }
}

/** Runs services as Nomad jobs. A task counts as running when Nomad's API reports it so. */
export class NomadJobs implements Orchestrator {
  readonly #nomad: NomadClient;
  readonly #polling: Polling;

  constructor(sockets: { readonly nomad: string; readonly docker: string }, opts: PollingOpts) {
    this.#nomad = new NomadClient(sockets.nomad, opts.signal);
    this.#polling = new Polling(sockets.docker, opts);
  }

  create(name: string, replicas: number): Promise<number> {
    return this.#register(name, replicas, 0, () => true);
  }

  scale(name: string, replicas: number): Promise<number> {
    return this.create(name, replicas);
  }

  /** Nomad stops each task before it starts the successor; it has no other order without canaries. */
  replaceAll(name: string, replicas: number): Promise<number> {
    return this.#register(name, replicas, 1, ({ JobVersion: version }) => version > 0);
  }

  /** Nomad starts another container within the same allocation. */
  async killTask(name: string): Promise<number> {
    const [container] = await this.#polling.containers(LABEL);
    return this.#polling.timed(async () => {
      await this.#polling.call('POST', `/containers/${container?.Id}/kill`);
      await this.#running(name, 1, ({ TaskStates: states }) => (states?.[TASK]?.Restarts ?? 0) > 0);
    });
  }

  remove(name: string): Promise<number> {
    return this.#polling.timed(async () => {
      await this.#nomad.call('DELETE', `/job/${name}?purge=true`);
      await this.#polling.untilNoContainer(LABEL);
    });
  }

  #register(
    name: string,
    replicas: number,
    revision: number,
    counts: (one: Allocation) => boolean,
  ): Promise<number> {
    return this.#polling.timed(async () => {
      await this.#nomad.call('POST', '/jobs', { Job: jobOf(name, replicas, revision) });
      await this.#running(name, replicas, counts);
    });
  }

  #running(name: string, replicas: number, counts: (one: Allocation) => boolean): Promise<void> {
    return this.#polling.until(`${replicas} tasks of ${name} running`, async () => {
      const all = await this.#nomad.call<Allocation[]>('GET', `/job/${name}/allocations`);
      const wanted = all.filter((one) => one.DesiredStatus === 'run');
      return wanted.length === replicas && wanted.every((one) => isRunning(one) && counts(one));
    });
  }
}

function isRunning({ TaskStates: states }: Allocation): boolean {
  return states?.[TASK]?.State === 'running';
}

/** As for Swarm, neither a restart nor an update waits. Nomad's default reservations would not let 100 tasks fit. */
function jobOf(name: string, replicas: number, revision: number): object {
  const task = {
    Name: TASK,
    Driver: 'docker',
    Config: { image: IMAGE, command: STOPPABLE_COMMAND[0] },
    Env: { REVISION: String(revision) },
    Resources: { CPU: 10, MemoryMB: 32 },
    LogConfig: { Disabled: true },
  };
  const group = {
    Name: name,
    Count: replicas,
    Tasks: [task],
    RestartPolicy: { Attempts: 10, Interval: MINUTE_NS, Delay: 0, Mode: 'delay' },
    Update: { MaxParallel: 5, HealthCheck: 'task_states', MinHealthyTime: 0 },
  };
  return { ID: name, Type: 'service', TaskGroups: [group] };
}
