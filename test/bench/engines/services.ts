import { IMAGE, STOPPABLE_COMMAND } from './image.ts';
import { Polling, type PollingOpts } from './polling.ts';

interface ApiService {
  readonly Version: { readonly Index: number };
  readonly Spec: object;
}

interface ApiTask {
  readonly ID: string;
  readonly Spec: { readonly ForceUpdate?: number };
  readonly Status: {
    readonly State: string;
    readonly Err?: string;
    readonly ContainerStatus?: { readonly ContainerID: string };
  };
}

/** What is measured of an orchestrator. Each method returns the milliseconds from just before its request. */
export type Orchestrator = Pick<Services, 'create' | 'scale' | 'replaceAll' | 'killTask' | 'remove'>;

/** Creates, scales and removes services through the Engine API. */
export class Services {
  readonly #polling: Polling;

  constructor(socket: string, opts: PollingOpts) {
    this.#polling = new Polling(socket, opts);
  }

  /** Resolves when the API reports all tasks as running. */
  async create(name: string, replicas: number): Promise<number> {
    return this.#polling.timed(async () => {
      await this.#polling.call('POST', '/services/create', { body: specOf(name, replicas) });
      await this.running(name, replicas);
    });
  }

  /** Resolves when the API reports this many tasks as running. */
  async scale(name: string, replicas: number): Promise<number> {
    const { Version: version } = await this.#polling.call<ApiService>('GET', `/services/${name}`);
    return this.#polling.timed(async () => {
      const query = { version: String(version.Index) };
      await this.#polling.call('POST', `/services/${name}/update`, { query, body: specOf(name, replicas) });
      await this.running(name, replicas);
    });
  }

  /** Replaces all tasks, 5 at a time and each before its predecessor stops. Resolves when only new ones shall run, and all do. */
  async replaceAll(name: string, replicas: number): Promise<number> {
    const { Version: version } = await this.#polling.call<ApiService>('GET', `/services/${name}`);
    return this.#polling.timed(async () => {
      const query = { version: String(version.Index) };
      const body = specOf(name, replicas, { ForceUpdate: 1 });
      await this.#polling.call('POST', `/services/${name}/update`, { query, body });
      await this.#polling.until(`${replicas} new tasks of ${name} running`, async () => {
        const tasks = await this.#wanted(name);
        return (
          tasks.length === replicas && tasks.every((task) => isRunning(task) && task.Spec.ForceUpdate === 1)
        );
      });
    });
  }

  /** Kills the container of a service with one replica. Resolves when another task runs. */
  async killTask(name: string): Promise<number> {
    const [killed] = await this.#wanted(name);
    const container = killed?.Status.ContainerStatus?.ContainerID;
    return this.#polling.timed(async () => {
      await this.#polling.call('POST', `/containers/${container}/kill`);
      await this.#polling.until(`another task of ${name} running`, async () =>
        (await this.#wanted(name)).some((task) => isRunning(task) && task.ID !== killed?.ID),
      );
    });
  }

  /** Resolves when the engine lists none of the service's containers, running or not. */
  async remove(name: string): Promise<number> {
    return this.#polling.timed(async () => {
      await this.#polling.call('DELETE', `/services/${name}`);
      await this.#polling.untilNoContainer(`com.docker.swarm.service.name=${name}`);
    });
  }

  async running(name: string, replicas: number): Promise<void> {
    await this.#polling.until(
      `${replicas} tasks of ${name} running`,
      async () => (await this.#wanted(name)).filter(isRunning).length === replicas,
    );
  }

  /** Returns the tasks that shall run. */
  #wanted(name: string): Promise<ApiTask[]> {
    const filters = JSON.stringify({ service: [name], 'desired-state': ['running'] });
    return this.#polling.call<ApiTask[]>('GET', '/tasks', { query: { filters } });
  }
}

function isRunning({ Status: status }: ApiTask): boolean {
  return status.State === 'running';
}

/** Tasks are restarted without delay: both engines would wait 5 s by default. */
function specOf(name: string, replicas: number, more: object = {}): object {
  const ContainerSpec = { Image: IMAGE, Command: STOPPABLE_COMMAND };
  return {
    Name: name,
    TaskTemplate: { ContainerSpec, RestartPolicy: { Condition: 'any', Delay: 0 }, ...more },
    Mode: { Replicated: { Replicas: replicas } },
    UpdateConfig: { Parallelism: 5, Order: 'start-first' },
  };
}
