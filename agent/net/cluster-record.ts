import { appendFileSync, readFileSync, rmSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { changedRows } from '#proto/base/changed-rows.ts';
import type { NetworkState } from '#proto/types/assignments.ts';
import { maybeReadJson } from '../core/linux/files/maybe-read.ts';

/** The tables of a cluster state, and the key of their rows. */
const KEYS = { peers: 'nodeId', networks: 'id', services: 'id', endpoints: 'taskId' } as const;
type TableName = keyof typeof KEYS;
const TABLES = Object.keys(KEYS) as TableName[];

/** When the file of changes would exceed this size, the whole state is written again instead. */
const CHANGES_BYTES_MAX = 1 << 20;

const STATE = 'cluster.json';

export interface RecordedCluster {
  readonly state: NetworkState;
  readonly dataPathAddr?: string;
}

interface StateJson extends Readonly<Record<TableName, readonly object[]>> {
  readonly version: number;
  readonly self: NetworkState['self'];
  readonly dataPathAddr?: string;
  /** Name of the file with later changes; files of older releases have none. */
  readonly changes?: string;
}

/** One line in the file of changes. */
interface ChangeJson {
  readonly version: number;
  readonly self: NetworkState['self'];
  readonly put: Partial<Record<TableName, readonly object[]>>;
  readonly removed: Partial<Record<TableName, readonly string[]>>;
}

/** Stores a cluster state as a file, and small changes in a second file, because a cluster has thousands of tasks. */
export class ClusterRecord {
  readonly #directory: string;
  /** The state on disk, if this process wrote it. */
  #written: { readonly state: NetworkState; readonly dataPathAddr: string } | undefined;
  #changesBytes = 0;
  /** Serial number in the name of the file of changes. Each write of the whole state starts a new file of changes. */
  #serial = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Returns the saved state with its changes applied; undefined if the state file is missing or incomplete. */
  read(): RecordedCluster | undefined {
    const whole = readJson<StateJson>(join(this.#directory, STATE));
    if (whole === undefined) return undefined;
    this.#serial = Number(/\d+/.exec(whole.changes ?? '')?.[0] ?? 0);
    const changes = whole.changes === undefined ? [] : readLines(join(this.#directory, whole.changes));
    const { dataPathAddr } = whole;
    return { state: restored(whole, changes), ...(dataPathAddr ? { dataPathAddr } : {}) };
  }

  async save(state: NetworkState, dataPathAddr = ''): Promise<void> {
    const before = this.#written;
    const line =
      before?.dataPathAddr === dataPathAddr
        ? `${JSON.stringify(changeJson(before.state, state))}\n`
        : undefined;
    // A failed write may leave a partial line, so the next save must then write the whole state.
    this.#written = undefined;
    if (line !== undefined && this.#changesBytes + line.length <= CHANGES_BYTES_MAX) {
      // Synchronous, because load balancing waits for it: on a busy machine, the thread pool is slower than the write.
      appendFileSync(join(this.#directory, changesFile(this.#serial)), line, { mode: 0o600 });
      this.#changesBytes += line.length;
    } else await this.#saveWhole(state, dataPathAddr);
    this.#written = { state, dataPathAddr };
  }

  async #saveWhole(state: NetworkState, dataPathAddr: string): Promise<void> {
    const file = join(this.#directory, STATE);
    const old = changesFile(this.#serial++);
    const { version, self } = state;
    const tables = Object.fromEntries(TABLES.map((name) => [name, [...state[name].values()]]));
    const changes = changesFile(this.#serial);
    rmSync(join(this.#directory, changes), { force: true });
    await writeFile(`${file}.new`, JSON.stringify({ version, dataPathAddr, self, changes, ...tables }), {
      mode: 0o600,
    });
    await rename(`${file}.new`, file);
    rmSync(join(this.#directory, old), { force: true });
    this.#changesBytes = 0;
  }

  remove(): void {
    for (const name of [STATE, changesFile(this.#serial)])
      rmSync(join(this.#directory, name), { force: true });
    this.#written = undefined;
  }
}

function changesFile(serial: number): string {
  return `cluster-changes-${serial}.jsonl`;
}

function changeJson(before: NetworkState, after: NetworkState): ChangeJson {
  const rows = TABLES.map((name) => [name, changedRows<string, object>(before[name], after[name])] as const);
  return {
    version: after.version,
    self: after.self,
    put: Object.fromEntries(
      rows.flatMap(([name, { put }]) => (put.length > 0 ? [[name, put.map(([, row]) => row)]] : [])),
    ),
    removed: Object.fromEntries(
      rows.flatMap(([name, { removed }]) =>
        removed.length > 0 ? [[name, removed.map(([key]) => key)]] : [],
      ),
    ),
  };
}

function restored(whole: StateJson, changes: readonly ChangeJson[]): NetworkState {
  const steps: readonly Pick<ChangeJson, 'put' | 'removed'>[] = [{ put: whole, removed: {} }, ...changes];
  const tables = Object.fromEntries(
    TABLES.map((name) => {
      const table = new Map<string, object>();
      for (const { put, removed } of steps) {
        for (const key of removed[name] ?? []) table.delete(key);
        for (const row of put[name] ?? []) table.set(keyOf(name, row), row);
      }
      return [name, table];
    }),
  );
  const { version, self } = changes.at(-1) ?? whole;
  return { version, self, ...tables } as unknown as NetworkState;
}

function keyOf(name: TableName, row: object): string {
  return (row as Readonly<Record<string, string>>)[KEYS[name]] as string;
}

/** Returns the complete lines. The last one is incomplete if the daemon was killed while it wrote. */
function readLines(path: string): ChangeJson[] {
  const lines: ChangeJson[] = [];
  try {
    for (const line of readFileSync(path, 'utf8').split('\n')) lines.push(JSON.parse(line) as ChangeJson);
  } catch {
    // Expected: the file is missing before the first change, and its last line is empty or incomplete.
  }
  return lines;
}

/** Returns undefined if the file does not exist or is incomplete. */
export function readJson<T>(path: string): T | undefined {
  return maybeReadJson(path) as T | undefined;
}
