import { Coalescer } from '#proto/base/coalescer.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { FlowFilter } from '../core/linux/net/conntrack.ts';
import { netnsPath } from './apply.ts';
import type { NetMachine } from './net-machine.ts';
import type { StaleFlows, UdpFrontends } from './plan/stale-flows.ts';
import { isMisdirected } from './plan/udp-frontends.ts';

export interface FlowRemoverModules {
  readonly machine: Pick<NetMachine, 'forgetFlows' | 'isNamespace' | 'allAddresses'>;
  readonly log: Log;
}

/**
 * Deletes connection tracking entries in the background, because the kernel scans its whole table for each kind and
 * namespace (up to 20 ms of CPU time). Rule changes do not wait for it; requests that arrive during a run are batched.
 */
export class FlowRemover {
  readonly #opts: { readonly netnsDir: string };
  readonly #modules: FlowRemoverModules;
  readonly #runs = new Coalescer(() => this.#removeWaiting());
  #waiting: StaleFlows[] = [];
  #underWay: readonly StaleFlows[] = [];
  #removed = Promise.resolve();

  constructor(opts: { readonly netnsDir: string }, modules: FlowRemoverModules) {
    this.#opts = opts;
    this.#modules = modules;
  }

  /** The entries whose deletion is queued or in progress. */
  get pending(): readonly StaleFlows[] {
    return [...this.#underWay, ...this.#waiting];
  }

  /** Resolves when these entries and those of all earlier calls are deleted. Logs failures. */
  remove(flows: readonly StaleFlows[]): Promise<void> {
    if (flows.length === 0) return this.#removed;
    this.#waiting.push(...flows);
    this.#removed = this.#runs.run();
    return this.#removed;
  }

  /** Resolves when the entries of all calls so far are deleted. */
  idle(): Promise<void> {
    return this.#removed;
  }

  async #removeWaiting(): Promise<void> {
    this.#underWay = merged(this.#waiting);
    this.#waiting = [];
    for (const flows of this.#underWay) await this.#removeSome(flows);
    this.#underWay = [];
  }

  /** A failed deletion is not retried: the remaining entries expire by themselves. */
  async #removeSome({ namespace, kind, addresses, frontends }: StaleFlows): Promise<void> {
    const { machine, log } = this.#modules;
    const path = netnsPath(this.#opts, namespace);
    const exists = (): boolean => path === undefined || machine.isNamespace(path);
    if (!exists()) return;
    const more = frontends && filterOf(frontends, () => machine.allAddresses());
    await machine.forgetFlows(path, kind, addresses, more).catch((err: unknown) => {
      if (!exists()) return;
      log.warn('cannot delete connection tracking entries of removed tasks', {
        err: messageOf(err),
        namespace,
        kind,
      });
    });
  }
}

/** Reading the addresses takes milliseconds on a node with many links, so it happens only if there is an entry to judge. */
function filterOf(frontends: UdpFrontends, readAddresses: () => ReadonlySet<string>): FlowFilter {
  const has = (family: string): boolean => frontends.keys().some((name) => name.startsWith(`${family} `));
  let local: ReadonlySet<string> | undefined;
  return {
    families: (['ipv4', 'ipv6'] as const).filter((family) => has(family === 'ipv4' ? 'ip' : 'ip6')),
    matches(flow) {
      local ??= readAddresses();
      return isMisdirected(flow, frontends, local);
    },
  };
}

/** Merges the requests into one for each kind and namespace. */
function merged(flows: readonly StaleFlows[]): StaleFlows[] {
  const groups = Map.groupBy(flows, ({ namespace, kind }) => `${namespace} ${kind}`);
  return [...groups.values()].map((group) => ({
    ...(group[0] as StaleFlows),
    addresses: new Set(group.flatMap(({ addresses }) => [...addresses])),
    frontends: group.findLast(({ frontends }) => frontends)?.frontends,
  }));
}
