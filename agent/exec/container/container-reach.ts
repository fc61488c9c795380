import type { Clock } from '#proto/base/clock.ts';
import { ALL_PORTS, type Reach } from '#proto/types/reach.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { REACH_SETTINGS, SWARM_REACH_SETTINGS } from '#proto/types/settings/reach-table.ts';
import type { ContainerSummary, Containers } from '../../core/engine.ts';
import type { TaskContext } from '../executor.ts';

const RETRY_MS = 1_000;
/** The packets of these drivers' networks do not pass the node's rules for containers. */
const UNFILTERED_DRIVERS = ['host', 'macvlan'];

export interface ContainerReachModules {
  readonly clock: Pick<Clock, 'sleep'>;
  readonly containers: Pick<Containers, 'setReach'>;
  /** Returns the task's container, if it exists. */
  readonly container: () => ContainerSummary | undefined;
}

/** Passes what a task may connect to on to its container. */
export class ContainerReach {
  readonly #context: TaskContext;
  readonly #modules: ContainerReachModules;
  #reach: Reach | undefined;

  constructor(context: TaskContext, modules: ContainerReachModules) {
    this.#context = context;
    this.#modules = modules;
  }

  set(reach: Reach): void {
    if (sameValue(this.#reach, reach)) return;
    this.#reach = reach;
    const id = this.#modules.container()?.id;
    // The node's network repeats a failed change, and reports it. The next daemon gets the value from the task's record.
    if (id !== undefined) this.#modules.containers.setReach(id, reach).catch(() => undefined);
  }

  /** Resolves when the container will have its reach from its first packet. Waits while the node could not enforce that. */
  async beforeStart(id: string, explain: (reason: string) => void, signal: AbortSignal): Promise<void> {
    const { clock, containers } = this.#modules;
    for (;;) {
      const reason = whyUnenforceable(this.#context.networks, this.#reach);
      if (reason === undefined) break;
      explain(reason);
      await clock.sleep(RETRY_MS, signal);
    }
    if (this.#reach !== undefined) await containers.setReach(id, this.#reach);
  }
}

function whyUnenforceable(networks: TaskContext['networks'], reach: Reach = {}): string | undefined {
  const { name } = networks.find(({ driver }) => UNFILTERED_DRIVERS.includes(driver)) ?? {};
  if (name === undefined) return undefined;
  if (reach.isClosed)
    return `network ${name} leads out of this trial cluster: to allow that, run "shoal cluster update --label-add ${SWARM_REACH_SETTINGS.isTrialOpen.label}=true"`;
  return (
    reach.nodePorts &&
    `network ${name} leads to all ports of the nodes: to allow that in a preview or trial, give the service the label ${REACH_SETTINGS.reachedNodePorts.label}=${ALL_PORTS}`
  );
}
