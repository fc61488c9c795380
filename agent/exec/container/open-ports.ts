import { type EventEmitter, once } from 'node:events';
import { portNameOf, portOfName, watchedPortsOf } from '#proto/types/lifecycle.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { TASK_LABEL } from '#proto/types/specs.ts';
import { BUSY_NS, EXPLAIN_MS, type PortWait, type PortWaitsModules } from './port-waits.ts';

/** A program that has neither listened nor used the CPU for this long waits for something that does not come. */
const IDLE_MS_MAX = 60_000;
/** Reading a namespace's sockets takes milliseconds, so the checks slow down. */
const WATCH_MS_MAX = 60_000;

export interface OpenPortsModules extends PortWaitsModules {
  /** Tells when the container of a task that joins another has exited on this node. */
  readonly sidecars: EventEmitter<{ exit: [] }>;
}

/** Finds on which of its published ports the container of a task listens, so that its successor can be held to that. */
export class OpenPorts {
  readonly #revision: PortWait['revision'];
  readonly #modules: OpenPortsModules;
  #names: readonly string[] | undefined;

  constructor(revision: PortWait['revision'], modules: OpenPortsModules) {
    this.#revision = revision;
    this.#modules = modules;
  }

  /** See `TaskStatus.openPorts`. */
  get names(): readonly string[] | undefined {
    return this.#names;
  }

  /** Resolves when the container listens on these ports or has exited; with the reason if it is not going to listen. */
  async require(
    id: string,
    required: readonly string[],
    explain: (reason: string) => void,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const { clock, containers, network } = this.#modules;
    let busy = { atMs: clock.monotonicMs(), usedNs: 0 };
    while (containers.summary(id).state.Running) {
      this.#names = this.#read(id);
      const { Pid } = containers.summary(id).state;
      // A sidecar publishes no port, so it has no names.
      const missing = required.filter(
        (name) => !(this.#names?.includes(name) ?? network.listens(Pid, [portOfName(name)])),
      );
      if (missing.length === 0) break;
      const reason = `nothing listens on port ${missing.join(', ')}, although the version before accepted connections`;
      const usedNs = this.#usedNs(id);
      busy = { atMs: usedNs - busy.usedNs > BUSY_NS ? clock.monotonicMs() : busy.atMs, usedNs };
      if (clock.monotonicMs() - busy.atMs >= this.#idleMsMax())
        return `${reason}. The program must listen on 0.0.0.0, not only on 127.0.0.1. If it needs longer, set the label ${SERVICE_SETTINGS.updateDeadlineMs.label}; if it no longer has the port, remove it from "ports"`;
      explain(reason);
      await clock.sleep(EXPLAIN_MS, signal);
    }
    return undefined;
  }

  /** Keeps `names` up to date. A sidecar's ports close with it, and the task's successor must not be held to them. */
  async watch(id: string, changed: () => void, signal: AbortSignal): Promise<void> {
    for (;;) {
      const round = new AbortController();
      this.#follow(id, changed, AbortSignal.any([signal, round.signal])).catch(() => undefined);
      await once(this.#modules.sidecars, 'exit', { signal }).finally(() => round.abort());
      const before = this.#names;
      this.#names = this.#read(id);
      if (this.#names?.join() !== before?.join()) changed();
    }
  }

  /** Checks until all ports are open. A result counts when two checks in a row have found it. */
  async #follow(id: string, changed: () => void, signal: AbortSignal): Promise<void> {
    const { clock } = this.#modules;
    const count = new Set(watchedPortsOf(this.#revision).map(portNameOf)).size;
    const startMs = clock.monotonicMs();
    let last = this.#names;
    while ((this.#names?.length ?? 0) < count) {
      const names = this.#read(id);
      if (
        names?.join() !== this.#names?.join() &&
        (names?.length === count || names?.join() === last?.join())
      ) {
        this.#names = names;
        changed();
      }
      last = names;
      await clock.sleep(Math.min(EXPLAIN_MS + (clock.monotonicMs() - startMs) / 20, WATCH_MS_MAX), signal);
    }
  }

  /** Sidecars of one task count together, because any of them may be about to open the port. */
  #usedNs(id: string): number {
    const { containers } = this.#modules;
    const { joinedNetwork } = containers.summary(id);
    const all = joinedNetwork
      ? containers.withLabel(TASK_LABEL).filter((each) => each.joinedNetwork === joinedNetwork)
      : [{ id }];
    return all.reduce((sum, each) => sum + (containers.counters(each.id)?.cpuNs ?? 0), 0);
  }

  #idleMsMax(): number {
    const labels = this.#revision.serviceLabels;
    const hasOwnLimit = labels?.[SERVICE_SETTINGS.updateDeadlineMs.label] !== undefined;
    return hasOwnLimit ? settingsOf({ labels }).updateDeadlineMs : IDLE_MS_MAX;
  }

  #read(id: string): readonly string[] | undefined {
    const { containers, network } = this.#modules;
    const ports = watchedPortsOf(this.#revision);
    const { Running, Pid } = containers.summary(id).state;
    if (!Running || ports.length === 0) return this.#names;
    return [...new Set(ports.filter((port) => network.listens(Pid, [port])).map(portNameOf))];
  }
}
