import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Scope } from '../orchestrator/controller.ts';
import { isGone } from '../orchestrator/slots.ts';
import type { StoreView } from '../store/view.ts';

/**
 * Weight of a task during an update, which decodes all tasks of the service in each round. Long passes delay API requests.
 */
const UPDATE_WEIGHT = 5;

/** Services, nodes, volumes and stacks that wait for a pass, each once, first in, first out. */
export class WorkQueue {
  readonly #services = new Set<ServiceId>();
  readonly #nodes = new Set<NodeId>();
  readonly #volumes = new Set<string>();
  readonly #stacks = new Set<string>();

  get length(): number {
    return this.#services.size + this.#nodes.size + this.#volumes.size + this.#stacks.size;
  }

  get isEmpty(): boolean {
    return this.length === 0;
  }

  add(services: Iterable<ServiceId>, nodes: Iterable<NodeId> = [], volumes: Iterable<string> = []): void {
    for (const id of services) this.#services.add(id);
    for (const id of nodes) this.#nodes.add(id);
    for (const name of volumes) this.#volumes.add(name);
  }

  addStacks(stacks: Iterable<string>): void {
    for (const name of stacks) this.#stacks.add(name);
  }

  /**
   * Takes a scope with at most `tasksMax` tasks, or a single service or node that has more. Nodes come first, so that the
   * tasks of a lost node are already stopped, and can be replaced, in the first pass over their service.
   */
  take(view: StoreView, tasksMax: number): Scope {
    let total = 0;
    const takeFrom = <Id>(queued: Set<Id>, tasksOf: (id: Id) => number): Set<Id> => {
      const taken = new Set<Id>();
      for (const id of queued) {
        const isFirst = total === 0;
        total += Math.max(1, tasksOf(id));
        if (total > tasksMax && !isFirst) break;
        taken.add(id);
        queued.delete(id);
      }
      return taken;
    };
    // Controllers do not read the tasks of a node that is up.
    const nodes = takeFrom(this.#nodes, (id) =>
      isGone(view.nodes.get(id)) ? view.tasks.byNode(id).length : 0,
    );
    const services = takeFrom(this.#services, (id) => expectedTasks(view, id));
    // Volumes and stacks have a limit of their own, so that services that keep changing cannot hold them back.
    total = 0;
    return {
      nodes,
      services,
      volumes: takeFrom(this.#volumes, () => 1),
      stacks: takeFrom(this.#stacks, () => 1),
    };
  }
}

/** Returns the number of tasks that a service has or is about to get, times `UPDATE_WEIGHT` during an update. */
function expectedTasks({ services, tasks }: StoreView, id: ServiceId): number {
  const { spec, update } = services.get(id) ?? {};
  const count = Math.max(
    tasks.serviceTaskCount(id),
    spec?.mode.kind === 'replicated' ? spec.mode.replicas : 0,
  );
  return update?.state === 'updating' || update?.state === 'rollback_started' ? count * UPDATE_WEIGHT : count;
}
