import { EventEmitter } from 'node:events';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { AssignedSecretOrConfig, NetworkState } from '#proto/types/assignments.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import type { NodeDescription } from '#proto/types/objects.ts';
import { TASK_LABEL } from '#proto/types/specs.ts';
import type { NodeNetwork } from '../../core/networks/node-network.ts';
import type { Executor, TaskContext, TaskController, TaskKey, TaskUsage } from '../executor.ts';
import { ContainerController, type ContainerControllerModules } from './container-controller.ts';
import { PortWaits } from './port-waits.ts';
import { ResourceClaims } from './resource-claims.ts';
import { TaskFiles } from './task-files.ts';

export interface ContainerExecutorModules
  extends Omit<ContainerControllerModules, 'portWaits' | 'sidecars' | 'files' | 'claims'> {
  readonly network: NodeNetwork;
  readonly describe: () => Promise<NodeDescription>;
}

/**
 * Containers removed in parallel. The kernel waits for a grace period when it removes a network namespace; parallel
 * removals share it.
 */
const SWEPT_AT_ONCE = 16;

/** Runs tasks as containers of this node's engine. */
export class ContainerExecutor implements Executor {
  readonly #modules: ContainerExecutorModules;
  readonly #portWaits: PortWaits;
  /** Each task with published ports listens. */
  readonly #sidecars = new EventEmitter<{ exit: [] }>().setMaxListeners(0);
  readonly #files = new TaskFiles();
  readonly #claims: ResourceClaims;

  constructor(modules: ContainerExecutorModules) {
    this.#modules = modules;
    this.#portWaits = new PortWaits(modules);
    this.#claims = new ResourceClaims(modules);
  }

  describe(): Promise<NodeDescription> {
    return this.#modules.describe();
  }

  controller(context: TaskContext): TaskController {
    return new ContainerController(context, {
      ...this.#modules,
      portWaits: this.#portWaits,
      sidecars: this.#sidecars,
      files: this.#files,
      claims: this.#claims,
    });
  }

  provideSecretsAndConfigs(secretsAndConfigs: ReadonlyMap<SecretOrConfigId, AssignedSecretOrConfig>): void {
    this.#files.provide(secretsAndConfigs);
  }

  async sweep(keep: ReadonlySet<TaskKey>, signal: AbortSignal): Promise<void> {
    const { containers, instances } = this.#modules;
    const all = containers.withLabel(TASK_LABEL);
    const left = all.filter(({ labels }) => !keep.has(labels[TASK_LABEL] as TaskKey));
    const failures: unknown[] = [];
    while (left.length > 0 && !signal.aborted) {
      const some = left.splice(0, SWEPT_AT_ONCE);
      const removals = some.map(({ id }) => containers.remove(id, { force: true, volumes: true }));
      for (const removal of await Promise.allSettled(removals))
        if (removal.status === 'rejected') failures.push(removal.reason);
    }
    await instances.removeUnused();
    if (failures.length > 0) throw failures[0];
  }

  async measure(): Promise<readonly TaskUsage[]> {
    const { containers } = this.#modules;
    const usages: TaskUsage[] = [];
    for (const { id, labels } of containers.withLabel(TASK_LABEL)) {
      const counters = containers.counters(id);
      // Reading the files of one container takes some 100 µs.
      await yieldToEventLoop();
      if (counters !== undefined) usages.push({ taskId: labels[TASK_LABEL] as TaskKey, ...counters });
    }
    return usages;
  }

  applyNetwork(state: NetworkState): Promise<void> {
    return this.#modules.network.applyCluster(state);
  }
}
