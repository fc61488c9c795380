import { buildsGroupPath } from '#agent/core/containers/instructions/builds-group.ts';
import type { CoreModules } from '#agent/core/core-modules.ts';
import { engineGroup } from '#agent/core/defaults.ts';
import { type NodeMemory, readNodeMemory, readUsedMemory } from '#agent/core/linux/cgroups/cgroup-memory.ts';
import { humanSize } from '#proto/base/bytes.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { ConditionReporter } from '#proto/base/conditions.ts';
import type { Log } from '#proto/base/log.ts';

type Memory = Pick<NodeMemory, 'totalBytes' | 'availableBytes'>;

export interface MemoryPressureModules {
  readonly clock: Pick<Clock, 'timer'>;
  readonly log: Pick<Log, 'warn'>;
  readonly conditions: ConditionReporter;
  readonly read: () => Memory;
}

const CHECK_EVERY_MS = 5_000;
/** The limit is the smaller of `share` of the node and `bytes`. The condition ends only at `endsAt` times the limit. */
const LOW = { share: 0.1, bytes: 500_000_000, endsAt: 1.25 };
const BEGIN_MS = 60_000;
const END_MS = 120_000;

/** Keeps the condition MemoryPressure of this machine up to date. */
export function watchMemoryPressure(core: CoreModules, conditions: ConditionReporter): Disposable {
  const { clock, log } = core;
  return new MemoryPressureWatch({ clock, log, conditions, read: () => readMemoryWithoutBuilds(core) });
}

/** Sets the condition MemoryPressure when every check of a minute has found little available memory, and clears it. */
export class MemoryPressureWatch implements Disposable {
  readonly #modules: MemoryPressureModules;
  #isSet = false;
  /** Checks in a row that have contradicted `#isSet`. */
  #contrary = 0;
  #cancel: () => void = () => undefined;

  constructor(modules: MemoryPressureModules) {
    this.#modules = modules;
    this.#repeat();
  }

  [Symbol.dispose](): void {
    this.#cancel();
  }

  #repeat(): void {
    const { clock, log, read } = this.#modules;
    this.#cancel = clock.timer(CHECK_EVERY_MS, () => this.#repeat());
    try {
      this.#check(read());
    } catch (err) {
      log.warn('cannot read the memory of the node, retrying', { err });
    }
  }

  #check(memory: Memory): void {
    const isLow = memory.availableBytes < lowBytesOf(memory) * (this.#isSet ? LOW.endsAt : 1);
    this.#contrary = isLow === this.#isSet ? 0 : this.#contrary + 1;
    if (this.#contrary * CHECK_EVERY_MS <= (isLow ? BEGIN_MS : END_MS)) return;
    [this.#isSet, this.#contrary] = [isLow, 0];
    if (isLow) this.#modules.conditions.set('MemoryPressure', pressureText(memory));
    else this.#modules.conditions.clear('MemoryPressure');
  }
}

function lowBytesOf({ totalBytes }: Memory): number {
  return Math.min(LOW.bytes, LOW.share * totalBytes);
}

function pressureText(memory: Memory): string {
  return (
    `less than ${humanSize(lowBytesOf(memory))} of its ${humanSize(memory.totalBytes)} of memory is available, so the kernel may soon kill a process: ` +
    'limit or scale down the services that use the most, move one to another node, or add memory'
  );
}

/** Returns the node's memory. What build instructions use counts as available: they are limited, and the kernel kills them first. */
export function readMemoryWithoutBuilds({ cgroups, opts }: Pick<CoreModules, 'cgroups' | 'opts'>): Memory {
  const { totalBytes, availableBytes } = readNodeMemory(cgroups, engineGroup(opts));
  return { totalBytes, availableBytes: availableBytes + readUsedMemory(cgroups, buildsGroupPath(opts)) };
}
