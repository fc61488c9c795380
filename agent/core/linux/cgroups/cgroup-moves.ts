import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { CgroupLayout } from './cgroup-layout.ts';

export interface CgroupMovesOpts {
  readonly layout: Pick<CgroupLayout, 'version' | 'roots' | 'rootOf'>;
  /** File that lists the control groups of this process. */
  readonly membership?: string;
}

/**
 * Speeds up the next move of a process into a control group. The first move after a pause waits about 10 ms for an RCU grace
 * period (cgroup_threadgroup_rwsem). To start that wait early, this class moves the daemon into the group that it is already
 * in, while the container's process is still being created.
 */
export class CgroupMoves {
  readonly #opts: CgroupMovesOpts;
  #isPreparing = false;

  constructor(opts: CgroupMovesOpts) {
    this.#opts = opts;
  }

  /** Announces that a process will be moved soon. If this fails, the move is only slower. */
  prepareMove(): void {
    if (this.#isPreparing) return;
    this.#isPreparing = true;
    void this.#rejoinOwnGroup()
      .catch(() => undefined)
      .finally(() => {
        this.#isPreparing = false;
      });
  }

  /** Reads the current group each time, because another program may have moved this process. */
  async #rejoinOwnGroup(): Promise<void> {
    const { layout, membership = '/proc/self/cgroup' } = this.#opts;
    const [root, line] =
      layout.version === 2 ? [layout.roots[0], /^0::(.*)$/m] : [layout.rootOf.get('pids'), /:pids:(.*)$/m];
    const group = line.exec(readFileSync(membership, 'latin1'))?.[1];
    if (root === undefined || group === undefined) return;
    await writeFile(join(root, group, 'cgroup.procs'), String(process.pid), { flag: 'r+' });
  }
}
