import type { Clock } from '#proto/base/clock.ts';
import { ALL_PORTS, type Reach, UNFILTERED_DRIVERS } from '#proto/types/reach.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { REACH_SETTINGS, SWARM_REACH_SETTINGS } from '#proto/types/settings/reach-table.ts';
import type { TaskSpec } from '#proto/types/specs.ts';
import { isLocalDriver, mountedKindOf } from '#proto/types/volumes/driver-options.ts';
import type { ContainerSummary, Containers } from '../../core/engine.ts';
import type { Explain, TaskContext } from '../executor.ts';

const RETRY_MS = 1_000;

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

  /** Waits while the node could not enforce the task's reach. Even creating a container mounts its volumes. */
  async untilEnforceable(signal: AbortSignal, explain?: Explain): Promise<void> {
    const why = (): string | undefined => whyUnenforceable(this.#context, this.#reach);
    for (let reason = why(); reason !== undefined;) {
      explain?.(reason);
      await this.#modules.clock.sleep(RETRY_MS, signal);
      reason = why();
      if (reason === undefined) explain?.(undefined);
    }
  }

  /** Resolves when the container will have its reach from its first packet. */
  async beforeStart(id: string, explain: Explain, signal: AbortSignal): Promise<void> {
    await this.untilEnforceable(signal, explain);
    if (this.#reach !== undefined) await this.#modules.containers.setReach(id, this.#reach);
  }
}

function whyUnenforceable({ networks, revision }: TaskContext, reach: Reach = {}): string | undefined {
  const unfiltered = networks.find(({ driver }) => UNFILTERED_DRIVERS.includes(driver));
  const network = unfiltered && `network ${unfiltered.name}`;
  const wayOut = reach.isClosed && (network ?? connectionOfNode(revision.task));
  if (wayOut)
    return `${wayOut} leads out of this trial cluster: remove it from the service, or run "shoal cluster update --label-add ${SWARM_REACH_SETTINGS.isTrialOpen.label}=true"`;
  if (network && reach.rules) return `the network rules of the service cannot apply on ${network}`;
  if (network === undefined || reach.nodePorts === undefined) return undefined;
  return `${network} leads to all ports of the nodes: to allow that in a preview or trial, give the service the label ${REACH_SETTINGS.reachedNodePorts.label}=${ALL_PORTS}`;
}

/** Names something for which the node, not the container, would connect to another machine. */
function connectionOfNode({ container, logDriver }: TaskSpec): string | undefined {
  const remote = container.mounts?.find(({ volume }) => {
    const { name, options = {} } = volume?.driver ?? {};
    return !isLocalDriver(name) || mountedKindOf(options) === 'remote';
  });
  if (remote !== undefined) return `the volume at ${remote.target}`;
  const address = logDriver?.options?.['syslog-address'];
  return address && !address.startsWith('unix') ? 'the log option syslog-address' : undefined;
}
