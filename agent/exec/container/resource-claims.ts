import { statSync } from 'node:fs';
import { isCdiName } from '#proto/types/cdi-names.ts';
import type { NodeDescription } from '#proto/types/objects.ts';
import type { GenericResource } from '#proto/types/specs.ts';
import { TASK_LABEL } from '#proto/types/specs.ts';
import type { ContainerSummary, Containers } from '../../core/engine.ts';
import { chooseResources } from '../../task/generic-resources.ts';
import { type TaskContext, type TaskKey, TemporaryError } from '../executor.ts';

export interface ResourceClaimsModules {
  readonly containers: Pick<Containers, 'withLabel'>;
  readonly describe: () => Promise<NodeDescription>;
}

/** Assigns generic resources to this node's tasks. Claims are stored with the containers and survive a daemon restart. */
export class ResourceClaims {
  readonly #modules: ResourceClaimsModules;
  /** Resources of tasks whose container is being created. */
  readonly #pending = new Map<TaskKey, readonly GenericResource[]>();

  constructor(modules: ResourceClaimsModules) {
    this.#modules = modules;
  }

  /**
   * Calls `create` with the resources that the task gets. Throws a TemporaryError if too few are free, because a stopping
   * task may still hold some.
   */
  async claim(
    { task, revision }: TaskContext,
    create: (resources: readonly GenericResource[]) => Promise<void>,
  ): Promise<void> {
    const reserved = revision.task.resources?.reservations?.generic ?? [];
    if (reserved.length === 0) return await create([]);
    const { resources } = await this.#modules.describe();
    const chosen = chooseResources(reserved, resources.generic ?? [], this.#taken());
    if (chosen === undefined) {
      const kinds = new Set(reserved.map(({ kind }) => kind));
      throw new TemporaryError(`too few free resources of this node: ${[...kinds].join(', ')}`);
    }
    this.#pending.set(task.id, chosen);
    try {
      await create(chosen);
    } finally {
      this.#pending.delete(task.id);
    }
  }

  #taken(): GenericResource[] {
    const containers = this.#modules.containers.withLabel(TASK_LABEL).filter(willRun);
    return [...containers.map(({ resources }) => resources ?? []), ...this.#pending.values()].flat();
  }
}

/** Returns whether a container runs, or was created and has not failed to start. */
function willRun({ state: { Running, Status, ExitCode } }: ContainerSummary): boolean {
  return Running || (Status === 'created' && ExitCode === 0);
}

/** Returns whether a named resource is the path or the CDI name of a device, which the container then gets. */
export function isDevice(name: string): boolean {
  if (!name.startsWith('/')) return isCdiName(name);
  const stats = statSync(name, { throwIfNoEntry: false });
  return stats !== undefined && (stats.isCharacterDevice() || stats.isBlockDevice());
}
