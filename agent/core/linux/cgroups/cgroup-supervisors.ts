import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import { shellQuoted } from '#proto/base/shell.ts';
import { removeGroupIfEmpty } from './cgroup.ts';
import type { CgroupLayout } from './cgroup-layout.ts';

export interface SupervisorGroupOpts {
  readonly layout: CgroupLayout;
  /** Control group of the engine's containers, below the root of each hierarchy: `/shoal/<instance>`. */
  readonly engineGroup: string;
  /** Lists the control groups of this process (cgroups(7)). */
  readonly membership?: string;
}

/**
 * The control group of the processes that supervise containers (conmon, and the shells that start it). In the daemon's own
 * group, conmon would end with the daemon: a service manager kills all processes in the group of a service that it stops.
 */
export class SupervisorGroup implements AsyncDisposable {
  readonly #layout: CgroupLayout;
  /** A sibling of the containers' group: cgroup v2 allows no processes in a group that has controllers for subgroups. */
  readonly #path: string;
  readonly #containers: string;
  readonly #membership: string;
  readonly #clock: Clock;

  constructor(
    { layout, engineGroup, membership = '/proc/self/cgroup' }: SupervisorGroupOpts,
    { clock }: { clock: Clock },
  ) {
    this.#clock = clock;
    this.#layout = layout;
    this.#containers = engineGroup;
    this.#path = `${engineGroup}.supervisors`;
    this.#membership = membership;
  }

  /**
   * Creates the group and returns the shell command that moves a shell into it. Skips hierarchies in which this process is
   * in the root group: no service manager kills that group, and each move takes the kernel milliseconds.
   */
  open(): string {
    const folders = hierarchiesBelowRoot(this.#layout, readFileSync(this.#membership, 'latin1')).map((root) =>
      join(root, this.#path),
    );
    for (const folder of folders) mkdirSync(folder, { recursive: true });
    return (
      folders.map((folder) => `echo $$ >${shellQuoted(`${folder}/cgroup.procs`)}`).join(' && ') || 'true'
    );
  }

  /** Removes the group, unless containers still run. conmon ends some milliseconds after its container. */
  async [Symbol.asyncDispose](): Promise<void> {
    const untilMs = this.#clock.monotonicMs() + CONMON_END_MS_MAX;
    removeGroupIfEmpty(this.#layout, this.#path);
    while (this.#exists() && !this.#hasContainers() && this.#clock.monotonicMs() < untilMs) {
      await this.#clock.sleep(RETRY_MS);
      removeGroupIfEmpty(this.#layout, this.#path);
    }
  }

  #exists(): boolean {
    return this.#layout.roots.some((root) => existsSync(join(root, this.#path)));
  }

  #hasContainers(): boolean {
    return this.#layout.roots.some((root) => {
      const folder = join(root, this.#containers);
      return existsSync(folder) && readdirSync(folder, { withFileTypes: true }).some((e) => e.isDirectory());
    });
  }
}

/** Maximum time that the daemon's shutdown waits for the last conmon to exit. */
const CONMON_END_MS_MAX = 2_000;
const RETRY_MS = 5;

/** Returns the folders of the hierarchies in which a process with these memberships is not in the root group. */
export function hierarchiesBelowRoot(
  { version, roots, rootOf, unified }: CgroupLayout,
  membership: string,
): string[] {
  const folders = membership.split('\n').flatMap((line) => {
    const [, controllers = '', path = '/'] = /^\d+:([^:]*):(.*)$/.exec(line) ?? [];
    if (path === '/') return [];
    if (controllers === '') return (version === 2 ? roots[0] : unified) ?? [];
    // A new cpuset group accepts no process until its processors are set.
    if (controllers.split(',').includes('cpuset')) return [];
    return rootOf.get(controllers.split(',')[0] as string) ?? [];
  });
  return [...new Set(folders)];
}
