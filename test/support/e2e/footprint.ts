import { closeSync, existsSync, fstatSync, openSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { readCgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { readMounts } from '#agent/core/linux/files/mounts.ts';
import type { LocalCluster } from '#deploy/local/cluster.ts';
import { namespaceOf } from '#deploy/local/lan.ts';
import { instanceOf } from '#deploy/node/data-root/instance.ts';
import { namesIn, runningProcesses } from '../processes.ts';

const NAMESPACES = '/run/netns';

/** The processes, devices and files of a local cluster, recorded while it runs, to find leftovers afterwards. */
export class Footprint implements Disposable {
  readonly #cluster: LocalCluster;
  /** The nodes' network namespaces stay open, because the kernel would give their inodes to those of other tests. */
  readonly #descriptors: readonly number[];
  /** The kernel's names of the nodes' network namespaces: `net:[inode]`. */
  readonly #namespaces: ReadonlySet<string>;

  constructor(cluster: LocalCluster) {
    this.#cluster = cluster;
    const paths = cluster.nodes.map(({ name }) => join(NAMESPACES, namespaceOf(cluster.name, name)));
    this.#descriptors = paths.map((path) => openSync(path, 'r'));
    this.#namespaces = new Set(this.#descriptors.map((descriptor) => `net:[${fstatSync(descriptor).ino}]`));
  }

  [Symbol.dispose](): void {
    for (const descriptor of this.#descriptors) closeSync(descriptor);
  }

  /**
   * Returns the leftovers: processes (by command line or namespace), namespaces, links, mounts, control groups and
   * files. Links, tables and rules inside the nodes' namespaces are deleted together with these.
   */
  traces(): string[] {
    return [...this.#processes(), ...this.#links(), ...this.#mounts(), ...this.#files()];
  }

  #processes(): string[] {
    const folders = this.#cluster.nodes.flatMap(({ dataRoot, execRoot }) => [dataRoot, execRoot]);
    return runningProcesses()
      .filter(
        ({ pid, command }) =>
          folders.some((folder) => command.includes(folder)) || this.#namespaces.has(networkOf(pid)),
      )
      .map(({ pid, command }) => `process ${pid}: ${command}`);
  }

  #links(): string[] {
    const { bridge } = this.#cluster.lan;
    return namesIn('/sys/class/net')
      .filter((name) => name === bridge || name.startsWith(`${bridge}.`))
      .map((name) => `link ${name}`);
  }

  #mounts(): string[] {
    const folders = this.#cluster.nodes.flatMap(({ dataRoot, execRoot }) => [dataRoot, execRoot]);
    return readMounts()
      .filter(({ target }) => folders.some((folder) => target.startsWith(`${folder}/`)))
      .map(({ target }) => `mount ${target}`);
  }

  #files(): string[] {
    const { name: cluster, nodes } = this.#cluster;
    const groups = nodes.flatMap(({ dataRoot }) =>
      readCgroupLayout().roots.map((root) => join(root, 'shoal', instanceOf(dataRoot))),
    );
    const namespaces = nodes.map(({ name }) => join(NAMESPACES, namespaceOf(cluster, name)));
    const files = nodes.flatMap(({ dataRoot, execRoot, socket, pidFile, logFile }) => [
      ...[dataRoot, execRoot, socket, pidFile, logFile],
    ]);
    return [...groups, ...namespaces, ...files].filter((path) => existsSync(path));
  }
}

function networkOf(pid: string): string {
  try {
    return readlinkSync(`/proc/${pid}/ns/net`);
  } catch {
    return '';
  }
}
