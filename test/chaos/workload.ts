import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import type { Round } from './plan.ts';

export const PORT = 8080;
const REPLICAS = 5;

interface ServiceJson {
  readonly Spec: {
    readonly Name: string;
    readonly TaskTemplate: { readonly ContainerSpec: { readonly Image: string } };
  };
  readonly UpdateStatus?: { readonly State: string; readonly Message: string };
  readonly ServiceStatus: { readonly RunningTasks: number; readonly DesiredTasks: number };
}

/** The service `web`, on an overlay network and with a published port, driven by the docker client. */
export class Workload {
  readonly #cluster: E2eCluster;
  #version = 1;

  constructor(cluster: E2eCluster) {
    this.#cluster = cluster;
  }

  async prepare(): Promise<void> {
    await buildWebImage(this.#cluster, 'm1', '1');
    await this.#cluster.docker('m1', 'network', 'create', '-d', 'overlay', 'backend');
  }

  async create(): Promise<void> {
    const policy = [
      '--update-order',
      'start-first',
      '--update-failure-action',
      'continue',
      '--update-monitor',
      '1s',
    ];
    const network = ['--network', 'backend', '-p', `${PORT}:80`];
    await this.#service(
      'm1',
      'create',
      '-d',
      '--name',
      'web',
      '--replicas',
      `${REPLICAS}`,
      ...policy,
      ...network,
      'web:1',
    );
  }

  /** Builds what the round's change needs, and returns the function that asks for the change. The fault may refuse it. */
  async prepareChange({ change, operator }: Round): Promise<() => Promise<unknown>> {
    const image =
      change === 'new image' ? await buildWebImage(this.#cluster, operator, `${++this.#version}`) : '';
    const options = {
      'new image': ['--image', image],
      restart: ['--force'],
      scale: ['--replicas', `${REPLICAS + 3}`],
    };
    return () => this.#cluster.try(operator, 'service', 'update', '-d', '-q', ...options[change], 'web');
  }

  /** Replaces every task, and starts one on every node. */
  async restartEverywhere(operator: string): Promise<void> {
    await this.#service(operator, 'update', '-d', '--force', '--update-parallelism', '0', 'web');
    await this.#service(
      operator,
      'create',
      '-d',
      '--name',
      'everywhere',
      '--mode',
      'global',
      '--network',
      'backend',
      'web:1',
    );
  }

  async remove(): Promise<void> {
    await this.#cluster.docker('m1', 'service', 'rm', 'web', 'everywhere');
  }

  /** Returns the answer that the spec of `web` stands for. Throws while a service lacks tasks or is being updated. */
  async convergedAnswer(): Promise<string> {
    const services = await this.#cluster.get<readonly ServiceJson[]>('m1', '/services?status=true');
    for (const { Spec, UpdateStatus, ServiceStatus } of services) {
      const { RunningTasks, DesiredTasks } = ServiceStatus;
      if (RunningTasks !== DesiredTasks)
        throw new Error(`${Spec.Name} has ${RunningTasks} of ${DesiredTasks} tasks`);
      if (UpdateStatus && UpdateStatus.State !== 'completed')
        throw new Error(`${Spec.Name}: ${UpdateStatus.Message}`);
    }
    const image =
      services.find(({ Spec }) => Spec.Name === 'web')?.Spec.TaskTemplate.ContainerSpec.Image ?? '';
    return `version ${/web:(\d+)/.exec(image)?.[1]}`;
  }

  #service(operator: string, command: string, ...args: readonly string[]): Promise<string> {
    return this.#cluster.docker(operator, 'service', command, '-q', ...args);
  }
}
