import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { FirewallPrograms } from '../core/linux/net/firewall-programs.ts';
import { adaptFirewalls } from './firewalls.ts';
import type { InstanceNames } from './plan/names.ts';

/** Containers are cut off for at most this time after another firewall reloads its rules. */
const CHECK_MS = 1_000;
/** iptables-legacy has no change counter, so its tables are read at every nth check. */
const LEGACY_CHECKS = 10;

export interface FirewallWatchModules {
  readonly clock: Pick<Clock, 'timer'>;
  readonly log: Log;
  readonly programs: FirewallPrograms;
  /** Names of Shoal's devices in the syntax of firewalld. */
  readonly devices: () => readonly string[];
  readonly ingressPorts?: () => readonly number[];
  /** Restores Shoal's own objects if another program changed them. */
  readonly repair: () => Promise<void>;
}

/**
 * Adds Shoal's rules to the machine's other firewalls again after they reload. Also triggers the repair of Shoal's own
 * objects, for example after `nft flush ruleset`, with which most nftables configurations begin.
 */
export class FirewallWatch implements AsyncDisposable {
  readonly #names: InstanceNames;
  readonly #modules: FirewallWatchModules;
  #problems: readonly string[] = [];
  #generation: number | undefined;
  #checks = 0;
  #failure = '';
  #ended = false;
  #cancel = (): void => undefined;
  #running: Promise<void> = Promise.resolve();

  constructor(names: InstanceNames, modules: FirewallWatchModules) {
    this.#names = names;
    this.#modules = modules;
  }

  /** Descriptions of the problems that Shoal could not solve. */
  get problems(): readonly string[] {
    return this.#problems;
  }

  /** Resolves after the first check. */
  start(): Promise<void> {
    this.#running = this.#checkAndGoOn();
    return this.#running;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ended = true;
    this.#cancel();
    await this.#running;
  }

  async #checkAndGoOn(): Promise<void> {
    try {
      await this.#check();
      this.#failure = '';
    } catch (error) {
      const err = messageOf(error);
      if (err !== this.#failure)
        this.#modules.log.warn('cannot check the firewalls of this machine', { err });
      this.#failure = err;
    }
    if (this.#ended) return;
    this.#cancel = this.#modules.clock.timer(CHECK_MS, () => {
      this.#running = this.#checkAndGoOn();
    });
  }

  async #check(): Promise<void> {
    const { programs, repair, devices, ingressPorts } = this.#modules;
    await repair();
    const generation = programs.generation();
    const isLegacyDue = this.#checks++ % LEGACY_CHECKS === 0 && programs.legacyFamilies().length > 0;
    if (generation === this.#generation && !isLegacyDue) return;
    const { problems } = await adaptFirewalls(
      { names: this.#names, presence: 'stay', devices: devices(), ingressPorts: ingressPorts?.() ?? [] },
      programs,
    );
    // Adding Shoal's rules also increases the generation, so the next check verifies the result.
    this.#generation = generation;
    for (const problem of problems) if (!this.#problems.includes(problem)) this.#modules.log.warn(problem);
    this.#problems = problems;
  }
}
