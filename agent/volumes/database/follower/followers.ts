import type { NodeAssignments } from '#proto/types/assignments.ts';
import { chainOf, type LogCopy } from '#proto/types/volumes/database-log.ts';
import type { ChainFolders } from './chain-folders.ts';
import { ChainKeeper, type ChainModules } from './chain-keeper.ts';
import type { ChainKey, StoredChain } from './plan/chain.ts';

export interface FollowersModules extends Omit<ChainModules, 'assigned'> {
  readonly folders: ChainModules['folders'] & Pick<ChainFolders, 'list'>;
}

type Assigned = Pick<NodeAssignments, 'self' | 'volumes'>;

/** The chains that this node follows, or still has log of. Does nothing until the first assignments have arrived. */
export class Followers implements AsyncDisposable {
  readonly #modules: FollowersModules;
  /** By volume and chain. */
  readonly #keepers = new Map<string, Map<string, ChainKeeper>>();
  #assigned: Assigned | undefined;
  #isStopped = false;

  constructor(modules: FollowersModules) {
    this.#modules = modules;
  }

  assign(assigned: Assigned): void {
    const before = this.#assigned?.volumes;
    this.#assigned = assigned;
    if (before === assigned.volumes || this.#isStopped) return;
    if (before === undefined) {
      for (const stored of this.#modules.folders.list()) this.#add(stored, assigned, stored);
      for (const key of this.#modules.processes.keys()) this.#add(key, assigned);
    }
    for (const [volume, row] of assigned.volumes) {
      const chain = chainOf(row);
      if (chain?.nodeId === assigned.self.nodeId) this.#add({ volume, chainId: chain.id }, assigned);
    }
    for (const [volume, keepers] of this.#keepers)
      if (before === undefined || before.get(volume) !== assigned.volumes.get(volume))
        for (const keeper of keepers.values()) keeper.wake();
  }

  /** Returns the chains of a volume, the newest last. */
  report(volume: string): LogCopy[] {
    const copies = [...(this.#keepers.get(volume)?.values() ?? [])].flatMap(
      (keeper) => keeper.report() ?? [],
    );
    return copies.sort((a, b) => (a.chainId < b.chainId ? -1 : 1));
  }

  /** Whether the follower has had no connection for some seconds, although it was trying. */
  hasLostServer({ volume, chainId }: ChainKey): boolean {
    return this.#keepers.get(volume)?.get(chainId)?.hasLostServer ?? false;
  }

  /** See `FollowerProcesses.catchUp`. */
  async catchUp({ volume, chainId }: ChainKey, signal: AbortSignal): Promise<boolean> {
    return (await this.#keepers.get(volume)?.get(chainId)?.catchUp(signal)) ?? false;
  }

  /** See `ChainKeeper.close`. */
  async close({ volume, chainId }: ChainKey): Promise<StoredChain | undefined> {
    return await this.#keepers.get(volume)?.get(chainId)?.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    const all = this.#keepers.values().flatMap((keepers) => keepers.values());
    await Promise.all(all.map((keeper) => keeper[Symbol.asyncDispose]()));
  }

  #add({ volume, chainId }: ChainKey, first: Assigned, stored?: StoredChain): void {
    const keepers = this.#keepers.getOrInsertComputed(volume, () => new Map());
    const onChange = (): void => {
      if (keepers.get(chainId)?.isIdle) {
        void keepers.get(chainId)?.[Symbol.asyncDispose]();
        keepers.delete(chainId);
        if (keepers.size === 0) this.#keepers.delete(volume);
      }
      this.#modules.onChange();
    };
    const modules = { ...this.#modules, onChange, assigned: () => this.#assigned ?? first };
    keepers.getOrInsertComputed(chainId, () => new ChainKeeper({ volume, chainId }, stored, modules));
  }
}
