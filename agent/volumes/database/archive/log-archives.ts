import { Limiter } from '#proto/base/limiter.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import type { LogArchive } from '#proto/types/volumes/database-log.ts';
import { type ChainKey, FIRST_SEGMENT } from '../follower/plan/chain.ts';
import { type ArchiveModules, ChainArchive } from './chain-archive.ts';

/** Each restic takes about 100 MB. */
const UPLOADS_MAX = 2;

/** The archives of all chains of which this node has a directory. */
export class LogArchives implements AsyncDisposable {
  readonly #modules: ArchiveModules;
  /** By volume and chain. */
  readonly #archives = new Map<string, Map<string, ChainArchive>>();

  constructor(modules: Omit<ArchiveModules, 'uploads'>) {
    this.#modules = { ...modules, uploads: new Limiter(UPLOADS_MAX) };
  }

  /** Call this when a chain has its directory, and whenever its volume has changed. */
  assign(chain: ChainKey, volume: AssignedVolume): void {
    const { chainId } = chain;
    const chains = this.#archives.getOrInsertComputed(chain.volume, () => new Map());
    const create = (): ChainArchive =>
      new ChainArchive({ volume: chain.volume, chainId }, volume, this.#modules);
    chains.getOrInsertComputed(chainId, create).assign(volume);
  }

  /** Call this before the directory of a chain is removed. */
  async release({ volume, chainId }: ChainKey): Promise<void> {
    const chains = this.#archives.get(volume);
    const archive = chains?.get(chainId);
    chains?.delete(chainId);
    if (chains?.size === 0) this.#archives.delete(volume);
    await archive?.[Symbol.asyncDispose]();
  }

  /** Returns the name of the oldest segment that must stay; undefined if none. */
  needsFrom({ volume, chainId }: ChainKey): string | undefined {
    const archive = this.#archives.get(volume)?.get(chainId);
    return archive ? archive.needsFrom : FIRST_SEGMENT;
  }

  reportOf({ volume, chainId }: ChainKey): LogArchive | undefined {
    return this.#archives.get(volume)?.get(chainId)?.report;
  }

  /** Uploads all log that this node has of a volume, or will have of the commits until now. */
  async upload(volume: string): Promise<void> {
    await Promise.all(Array.from(this.#archives.get(volume)?.values() ?? [], (archive) => archive.upload()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const all = this.#archives.values().flatMap((chains) => chains.values());
    await Promise.all(all.map((archive) => archive[Symbol.asyncDispose]()));
  }
}
