import { callApi } from '#proto/api/client.ts';
import type { NodeJson, ServiceJson, TaskJson } from '#proto/api/docker.ts';
import type { EngineClient } from '../cli/engine-client.ts';

/** The state of the cluster as reported by one manager. */
export interface Observation {
  readonly nodes: readonly NodeJson[];
  readonly service: ServiceJson | undefined;
  readonly tasks: readonly TaskJson[];
}

/** Reads the cluster's state from any manager that responds. */
export class Observer {
  readonly #clients: readonly EngineClient[];
  #last: Observation = { nodes: [], service: undefined, tasks: [] };
  #first = 0;

  constructor(clients: readonly EngineClient[]) {
    this.#clients = clients;
  }

  /** The latest observation. */
  get last(): Observation {
    return this.#last;
  }

  /** Throws if no manager responds. */
  async look(serviceName: string): Promise<Observation> {
    this.#last = await this.any(async (client) => {
      const filters = { name: [serviceName] };
      const [nodes, services] = await Promise.all([
        callApi(client, 'GET /nodes'),
        callApi(client, 'GET /services', { query: { filters } }),
      ]);
      const service = services.find(({ Spec }) => Spec.Name === serviceName);
      return { nodes, service, tasks: service === undefined ? [] : await tasksOf(client, service) };
    });
    return this.#last;
  }

  /** Calls `ask` for one manager after another until one responds. The next call starts with that manager. */
  async any<T>(ask: (client: EngineClient) => Promise<T>): Promise<T> {
    let failure: unknown;
    for (let turn = 0; turn < this.#clients.length; turn++) {
      const index = (this.#first + turn) % this.#clients.length;
      try {
        const answer = await ask(this.#clients[index] as EngineClient);
        this.#first = index;
        return answer;
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }
}

function tasksOf(client: EngineClient, service: ServiceJson): Promise<TaskJson[]> {
  const filters = { service: [service.ID] };
  return callApi(client, 'GET /tasks', { query: { filters } });
}

/** Returns the running tasks on nodes that are up, without those that are shutting down. */
export function runningTasks({ tasks, nodes }: Observation): TaskJson[] {
  const up = new Set(nodes.filter(({ Status }) => Status.State === 'ready').map(({ ID }) => ID));
  return tasks.filter(
    ({ Status, DesiredState, NodeID }) =>
      Status.State === 'running' && DesiredState === 'running' && up.has(NodeID ?? ''),
  );
}

/** Returns whether exactly `replicas` tasks run, all with this image, and no others are starting or stopping. */
export function isConverged(observation: Observation, replicas: number, image: string): boolean {
  const running = runningTasks(observation);
  const ended = new Set(['complete', 'shutdown', 'failed', 'rejected', 'orphaned', 'remove']);
  const settled = observation.tasks.every(
    ({ Status, DesiredState }) =>
      ended.has(Status.State) || (Status.State === 'running' && DesiredState === 'running'),
  );
  const all = running.every(
    ({ Spec }) => Spec.ContainerSpec.Image.startsWith(`${image}@`) || Spec.ContainerSpec.Image === image,
  );
  return running.length === replicas && all && settled;
}
