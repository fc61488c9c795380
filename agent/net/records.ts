import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeRefusals } from '#proto/api/network.ts';
import type { NetworkState } from '#proto/types/assignments.ts';
import type { LocalNetwork } from '../core/networks/node-network.ts';
import { ClusterRecord, readJson } from './cluster-record.ts';
import type { SandboxRecord } from './plan/sandbox-record.ts';

/** The wanted state at the time when the daemon ended. */
export interface RecordedNetworkState {
  readonly cluster?: NetworkState;
  /** Source address of the node's VXLAN packets. */
  readonly dataPathAddr?: string;
  readonly locals: readonly LocalNetwork[];
  readonly sandboxes: readonly SandboxRecord[];
  readonly openIngressPorts: readonly number[];
}

export interface SavedRefusals {
  readonly list: NodeRefusals;
  /** The kernel's counters that the list contains, by set and element. */
  readonly counted: Record<string, Record<string, number>>;
}

const INGRESS_PORTS = 'ingress-ports.json';
const LOCALS = 'locals.json';
const OWNER = 'owner.json';
const REFUSALS = 'refusals.json';
const SANDBOXES = 'sandboxes';

/**
 * Stores the wanted state in a directory that is valid until the machine restarts, like the kernel's state. A new
 * daemon can plan the same network, names included, before a manager contacts it.
 */
export class NetworkRecords {
  readonly #directory: string;
  readonly #cluster: ClusterRecord;

  constructor(directory: string) {
    this.#directory = directory;
    this.#cluster = new ClusterRecord(directory);
    mkdirSync(join(directory, SANDBOXES), { recursive: true, mode: 0o700 });
  }

  read(): RecordedNetworkState {
    const cluster = this.#cluster.read();
    const sandboxes = join(this.#directory, SANDBOXES);
    const files = readdirSync(sandboxes).filter((file) => file.endsWith('.json'));
    return {
      ...(cluster === undefined ? {} : { cluster: cluster.state }),
      ...(cluster?.dataPathAddr ? { dataPathAddr: cluster.dataPathAddr } : {}),
      locals: readJson<LocalNetwork[]>(join(this.#directory, LOCALS)) ?? [],
      openIngressPorts: readJson<number[]>(join(this.#directory, INGRESS_PORTS)) ?? [],
      sandboxes: files.flatMap((file) => readJson<SandboxRecord>(join(sandboxes, file)) ?? []),
    };
  }

  async saveCluster(state: NetworkState | undefined, dataPathAddr: string | undefined): Promise<void> {
    if (state === undefined) this.#cluster.remove();
    else await this.#cluster.save(state, dataPathAddr);
  }

  /** Returns the instance that wrote the records; undefined if there are none, or release 0.3.0 wrote them. */
  owner(): string | undefined {
    return readJson<{ instance: string }>(join(this.#directory, OWNER))?.instance;
  }

  saveOwner(instance: string): void {
    this.#write(OWNER, JSON.stringify({ instance }));
  }

  saveLocals(locals: readonly LocalNetwork[]): void {
    this.#write(LOCALS, JSON.stringify(locals));
  }

  saveOpenIngressPorts(ports: readonly number[]): void {
    this.#write(INGRESS_PORTS, JSON.stringify(ports));
  }

  readRefusals(): SavedRefusals | undefined {
    return readJson<SavedRefusals>(join(this.#directory, REFUSALS));
  }

  saveRefusals(refusals: SavedRefusals): void {
    this.#write(REFUSALS, JSON.stringify(refusals));
  }

  saveSandbox(record: SandboxRecord): void {
    this.#write(this.#sandboxFile(record.containerId), JSON.stringify(record));
  }

  removeSandbox(containerId: string): void {
    rmSync(join(this.#directory, this.#sandboxFile(containerId)), { force: true });
  }

  #sandboxFile(containerId: string): string {
    return join(SANDBOXES, `${containerId}.json`);
  }

  #write(name: string, text: string): void {
    const file = join(this.#directory, name);
    writeFileSync(`${file}.new`, text, { mode: 0o600 });
    renameSync(`${file}.new`, file);
  }
}
