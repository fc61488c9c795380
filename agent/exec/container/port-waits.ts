import type { Clock } from '#proto/base/clock.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { revisionKey } from '#proto/types/assignments.ts';
import { portNameOf } from '#proto/types/lifecycle.ts';
import { servedPortsOf } from '#proto/types/settings/read.ts';
import type { PortConfig } from '#proto/types/specs.ts';
import { TASK_LABEL } from '#proto/types/specs.ts';
import type { Containers } from '../../core/engine.ts';
import type { NodeNetwork } from '../../core/networks/node-network.ts';
import type { TaskContext } from '../executor.ts';

const POLL_MS = 20;
/** After this time without a listener on every port, the task's status names the missing ports. */
export const EXPLAIN_MS = 1_000;
/** How long to wait for the remaining ports once one is open: programs open their ports together. */
const OTHER_PORTS_MS = 3_000;
/** Limit on the remembered revisions whose containers never listened on their ports. */
const SILENT_MAX = 1_000;
/**
 * A program that used more CPU time than this since the last check counts as still starting. The threshold is low because
 * on an overloaded machine a program may get less than 1 % of a CPU.
 */
export const BUSY_NS = 1e6;

export interface PortWaitsModules {
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>;
  readonly containers: Pick<Containers, 'summary' | 'withLabel' | 'counters'>;
  readonly network: Pick<NodeNetwork, 'listens'>;
}

export interface PortWait {
  readonly taskId: string;
  readonly containerId: string;
  readonly revision: Pick<TaskContext['revision'], 'serviceId' | 'specVersion' | 'ports' | 'serviceLabels'>;
  /** Called with the reason while the container does not listen. */
  readonly explain: (reason: string) => void;
}

/**
 * Waits until a starting container listens on its ports, so that it receives no request too early. If a program never
 * listens, only the first container of its revision on this node waits for the full `LIMITS.listenWaitMsMax`.
 */
export class PortWaits {
  readonly #modules: PortWaitsModules;
  /** For each revision, the last task whose container did not listen in time. */
  readonly #silent = new Map<string, string>();

  constructor(modules: PortWaitsModules) {
    this.#modules = modules;
  }

  /** Resolves when the container listens or has exited. At the end of the waiting time, resolves with the reason. */
  async listening(wait: PortWait, signal: AbortSignal): Promise<string | undefined> {
    const { clock } = this.#modules;
    let nowMs = clock.monotonicMs();
    let untilMs = this.#isKnownSilent(wait) ? nowMs : nowMs + LIMITS.listenWaitMsMax;
    let explainAtMs = nowMs + EXPLAIN_MS;
    const busyUntilMs = nowMs + LIMITS.listenBusyWaitMsMax;
    let usedNs = 0;
    let reason: string | undefined;
    while (!this.#isReady(wait)) {
      if (nowMs >= untilMs) return this.#gaveUp(wait);
      if (nowMs >= explainAtMs) {
        const missing = this.#missing(wait);
        if (missing.length < portsOf(wait).length) untilMs = Math.min(untilMs, nowMs + OTHER_PORTS_MS);
        if (reasonOf(missing) !== reason) {
          reason = reasonOf(missing);
          wait.explain(reason);
        }
        const nowUsedNs = this.#modules.containers.counters(wait.containerId)?.cpuNs ?? 0;
        const isBusy = nowUsedNs - usedNs > BUSY_NS;
        usedNs = nowUsedNs;
        if (isBusy && missing.length === portsOf(wait).length)
          untilMs = Math.max(untilMs, Math.min(busyUntilMs, nowMs + 2 * EXPLAIN_MS));
        explainAtMs = nowMs + EXPLAIN_MS;
      }
      await clock.sleep(POLL_MS, signal);
      nowMs = clock.monotonicMs();
    }
    return undefined;
  }

  #isReady(wait: PortWait): boolean {
    const ports = portsOf(wait);
    if (ports.length === 0) return true;
    const { state } = this.#modules.containers.summary(wait.containerId);
    return !state.Running || this.#modules.network.listens(state.Pid, ports);
  }

  #missing({ containerId, revision }: PortWait): readonly PortConfig[] {
    const { Pid } = this.#modules.containers.summary(containerId).state;
    return servedPortsOf(revision).filter((port) => !this.#modules.network.listens(Pid, [port]));
  }

  #gaveUp(wait: PortWait): string {
    const key = keyOf(wait);
    this.#silent.delete(key);
    this.#silent.set(key, wait.taskId);
    for (const oldest of this.#silent.keys()) if (this.#silent.size > SILENT_MAX) this.#silent.delete(oldest);
    return reasonOf(this.#missing(wait));
  }

  /** Whether another container of the revision has used its full waiting time, and still runs without listening. */
  #isKnownSilent(wait: PortWait): boolean {
    const task = this.#silent.get(keyOf(wait));
    const [found] = task === undefined ? [] : this.#modules.containers.withLabel(TASK_LABEL, task);
    return found?.state.Running === true && !this.#modules.network.listens(found.state.Pid, portsOf(wait));
  }
}

function portsOf({ revision }: PortWait): readonly PortConfig[] {
  return servedPortsOf(revision);
}

function keyOf({ revision: { serviceId, specVersion } }: PortWait): string {
  return revisionKey(serviceId, specVersion);
}

function reasonOf(ports: readonly PortConfig[]): string {
  const names = new Set(ports.map(portNameOf));
  return `nothing listens on port ${[...names].join(', ')}`;
}
