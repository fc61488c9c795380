import { codeOf, messageOf, ShoalError } from '#proto/base/errors.ts';
import type { CoreModules } from '../../core-modules.ts';
import { engineGroup } from '../../defaults.ts';
import { Cgroup, removeGroupIfEmpty } from '../../linux/cgroups/cgroup.ts';
import { readNodeMemory, readUsedMemory } from '../../linux/cgroups/cgroup-memory.ts';
import { changeLimits } from '../../linux/cgroups/cgroup-update.ts';
import { maybeLowerIoWeight } from '../../linux/cgroups/low-weights.ts';
import { readFreeSwap } from '../../linux/machine.ts';
import { withoutMissingLimits } from '../../oci/missing-limits.ts';
import type { HostConfig } from '../container-types.ts';
import { spareBytesOf, withInstructionLimits } from './instruction-limits.ts';

type Modules = Pick<CoreModules, 'cgroups' | 'clock' | 'log' | 'machine' | 'opts'>;

export function buildsGroupPath(opts: CoreModules['opts']): string {
  return `${engineGroup(opts)}/builds`;
}

/** An instruction's place in the cgroup of all builds. The disposal must follow the removal of the instruction's own cgroup. */
export interface InstructionPlace extends Disposable {
  readonly host: Partial<HostConfig>;
  /** Starts the instruction's container, which creates the cgroup, and then applies the instruction's limits to all builds together. */
  start(startContainer: () => Promise<void>): Promise<void>;
}

/** The cgroup in which the build instructions of a node share one memory limit and one weight. */
export class BuildsGroup {
  readonly #core: Modules;
  readonly #group: Cgroup;
  #instructions = 0;

  constructor(core: Modules) {
    this.#core = core;
    this.#group = new Cgroup({ layout: core.cgroups, path: buildsGroupPath(core.opts) }, core);
  }

  /** An instruction that asks for a memory limit or a cgroup of its own stays outside the group. */
  enter(requested: Partial<HostConfig>): InstructionPlace {
    const { layout, path } = this.#group;
    const memory = readNodeMemory(layout, requested.CgroupParent || engineGroup(this.#core.opts));
    const host = withInstructionLimits(
      requested,
      spareBytesOf(memory, readUsedMemory(layout, path)),
      readFreeSwap(),
    );
    if (requested.Memory || requested.CgroupParent)
      return { host, start: (startContainer) => startContainer(), [Symbol.dispose]: () => undefined };
    this.#instructions += 1;
    return {
      host: { ...host, CgroupParent: path },
      start: (startContainer) => this.#start(startContainer, host),
      [Symbol.dispose]: () => {
        this.#instructions -= 1;
        if (this.#instructions === 0) removeGroupIfEmpty(layout, path);
      },
    };
  }

  async #start(startContainer: () => Promise<void>, host: HostConfig): Promise<void> {
    const hitsBefore = this.#group.memoryLimitHits();
    try {
      await startContainer();
    } catch (error) {
      const wasFull = this.#group.memoryLimitHits() > hitsBefore;
      throw wasFull && codeOf(error) === 'INTERNAL' ? noMemoryToStart(error) : error;
    }
    this.#limit(host);
  }

  #limit(host: HostConfig): void {
    const { machine, log } = this.#core;
    const {
      Memory: memory,
      MemorySwap: memorySwap,
      CpuShares: cpuShares,
    } = withoutMissingLimits(host, machine);
    maybeLowerIoWeight(this.#group);
    try {
      if (cpuShares) changeLimits(this.#group, { cpuShares });
      if (memory)
        changeLimits(this.#group, { memory, ...(machine.swapLimit && memorySwap && { memorySwap }) });
    } catch (err) {
      // cgroup v1 refuses a limit below what the running instructions use.
      log.warn('cannot change the limits of all builds', { err });
    }
  }
}

/** In a full cgroup the kernel refuses a new subgroup or kills crun. crun's message names neither: it can be "No such file". */
function noMemoryToStart(cause: unknown): ShoalError {
  return new ShoalError(
    'INTERNAL',
    `${messageOf(cause)}: the running steps use all the memory that this node can spare for builds. Run fewer builds at once, add memory or swap, or build on another machine with "shoal deploy --build-on CONTEXT"`,
    { cause },
  );
}
