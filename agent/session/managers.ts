import { join } from 'node:path';
import type { Log } from '#proto/base/log.ts';
import { type Random, randomInt } from '#proto/base/random.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { readJson, writeJson } from './files.ts';

export interface KnownManager {
  /** Absent if the manager is known only by the address given to `swarm join`. */
  readonly nodeId?: NodeId;
  /** host:port. */
  readonly addr: string;
}

export interface ManagersModules {
  readonly random: Random;
  /** Stores the list. */
  readonly write: (managers: readonly KnownManager[]) => Promise<void>;
}

/** The list is stored twice: if it were lost, the node would know no manager to ask for it. */
export const MANAGERS_FILES = ['managers.json', 'managers.copy.json'] as const;

const FULL = 64;
const MANAGERS_MAX = 64;

/**
 * The managers that this node can connect to. A failure halves a manager's weight and a success
 * restores it, so that an unreachable manager is tried rarely but not forgotten.
 */
export class Managers {
  readonly #modules: ManagersModules;
  #known: readonly KnownManager[];
  readonly #weights = new Map<string, number>();
  /** Serializes the writes. */
  #writing: Promise<unknown> = Promise.resolve();

  constructor(known: readonly KnownManager[], modules: ManagersModules) {
    this.#modules = modules;
    this.#known = known;
  }

  /** Reads the stored list from `dir`, repairing a damaged copy from the other. If both are lost, the list is empty. */
  static async open(
    dir: string,
    { random, log }: { readonly random: Random; readonly log: Log },
  ): Promise<Managers> {
    const paths = MANAGERS_FILES.map((name) => join(dir, name));
    const lists = await Promise.all(paths.map((path) => readList(path, log)));
    const found = lists.find((list) => list !== undefined);
    const write = async (managers: readonly KnownManager[]): Promise<void> => {
      for (const path of paths) await writeJson(path, managers);
    };
    if (found !== undefined && JSON.stringify(lists[0]) !== JSON.stringify(lists[1]))
      await write(found).catch((err: unknown) =>
        log.warn('the list of managers could not be written', { err }),
      );
    return new Managers(found ?? [], { random, write });
  }

  all(): readonly KnownManager[] {
    return this.#known;
  }

  /** Replaces the list. An empty list is ignored. */
  async learn(managers: readonly KnownManager[]): Promise<void> {
    const next = managers
      .slice(0, MANAGERS_MAX)
      .map(({ nodeId, addr }) => ({ ...(nodeId && { nodeId }), addr }));
    if (next.length === 0 || JSON.stringify(next) === JSON.stringify(this.#known)) return;
    this.#known = next;
    const addrs = new Set(next.map(({ addr }) => addr));
    for (const addr of [...this.#weights.keys()]) if (!addrs.has(addr)) this.#weights.delete(addr);
    const written = this.#writing.then(() => this.#modules.write(next));
    this.#writing = written.catch(() => undefined);
    await written;
  }

  /** Resolves when no write is under way. */
  async settled(): Promise<void> {
    await this.#writing;
  }

  /** Adds managers from other sources to the stored ones. */
  async learnMore(managers: readonly KnownManager[]): Promise<void> {
    const known = new Set(this.#known.map(({ addr }) => addr));
    const others = new Map(managers.map((manager) => [manager.addr, manager]));
    await this.learn([...this.#known, ...[...others.values()].filter(({ addr }) => !known.has(addr))]);
  }

  failed(addr: string): void {
    this.#weights.set(addr, Math.max(1, Math.floor(this.#weight(addr) / 2)));
  }

  succeeded(addr: string): void {
    this.#weights.delete(addr);
  }

  /** Picks a manager at random by weight. Skips `avoid`, the manager tried last, unless it is the only one. */
  pick(avoid?: string): string | undefined {
    const others = this.#known.filter(({ addr }) => addr !== avoid);
    const choice = others.length > 0 ? others : this.#known;
    const total = choice.reduce((sum, { addr }) => sum + this.#weight(addr), 0);
    let left = randomInt(this.#modules.random, total);
    return choice.find(({ addr }) => {
      left -= this.#weight(addr);
      return left < 0;
    })?.addr;
  }

  #weight(addr: string): number {
    return this.#weights.get(addr) ?? FULL;
  }
}

/** Returns undefined if the file is missing or damaged. */
async function readList(path: string, log: Log): Promise<readonly KnownManager[] | undefined> {
  try {
    const list = (await readJson(path)) as readonly KnownManager[] | undefined;
    if (list === undefined || (list.length > 0 && list.every(({ addr }) => typeof addr === 'string')))
      return list;
    throw new Error(`${path} lists no managers`);
  } catch (err) {
    log.warn("the list of managers can't be read", { err });
    return undefined;
  }
}
