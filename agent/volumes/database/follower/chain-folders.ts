import { hash } from 'node:crypto';
import { mkdir, rm, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { isJsonObject } from '#proto/base/json.ts';
import type { VolumeFolders } from '../../../core/files/volume-folders.ts';
import { makeFolder, replaceFile, syncToDisk } from '../../../core/linux/files/durable.ts';
import { entryNames, maybeReadJson } from '../../../core/linux/files/maybe-read.ts';
import { segmentsIn } from '../postgres/segments.ts';
import { tailIn } from '../postgres/tail.ts';
import type { ChainKey, Segment, StoredChain } from './plan/chain.ts';

/** No volume's name can begin with a dot. */
const PREFIX = '.log-';
const NOTE = 'chain.json';

/** The directories of this node's chains. They lie beside those of the volumes. Each change is on disk when its call resolves. */
export class ChainFolders {
  readonly #folders: Pick<VolumeFolders, 'parent' | 'discard'>;

  constructor(folders: Pick<VolumeFolders, 'parent' | 'discard'>) {
    this.#folders = folders;
  }

  list(): StoredChain[] {
    const { parent } = this.#folders;
    return entryNames(parent)
      .filter((entry) => entry.startsWith(PREFIX))
      .flatMap((entry) => chainIn(maybeReadJson(join(parent, entry, NOTE))) ?? []);
  }

  /** Returns the directory that only root may enter. Other files may be kept in it, and are removed with the chain. */
  folderOf({ volume, chainId }: ChainKey): string {
    // The name is hashed, because it may be as long as a file name can be.
    return join(this.#folders.parent, `${PREFIX}${hash('sha256', `${volume}/${chainId}`).slice(0, 32)}`);
  }

  /** Returns the directory with the segments. The follower's container writes to it. */
  logPathOf(key: ChainKey): string {
    return join(this.folderOf(key), 'log');
  }

  /** Returns the segments, sorted by name. */
  segments(key: ChainKey): Promise<Segment[]> {
    return segmentsIn(this.logPathOf(key));
  }

  /** See `LogCopy.answer`. */
  tail(key: ChainKey): Promise<string | undefined> {
    return tailIn(this.logPathOf(key));
  }

  /** Writes the note last: a chain that is listed has its directory. */
  async create(chain: StoredChain): Promise<void> {
    await makeFolder(this.folderOf(chain));
    await mkdir(this.logPathOf(chain), { recursive: true });
    await this.update(chain);
  }

  update(chain: StoredChain): Promise<void> {
    return replaceFile(join(this.folderOf(chain), NOTE), `${JSON.stringify(chain)}\n`);
  }

  /** Deletes the oldest first, so that an interruption leaves no gap. */
  async removeSegments(key: ChainKey, segments: readonly Segment[]): Promise<void> {
    for (const { file } of segments) await rm(join(this.logPathOf(key), file), { force: true });
    await syncToDisk(this.logPathOf(key));
  }

  async remove(key: ChainKey): Promise<void> {
    await this.#folders.discard(this.folderOf(key));
    await syncToDisk(this.#folders.parent);
  }

  async freeBytes(): Promise<number> {
    const { bavail, bsize } = await statfs(this.#folders.parent);
    return bavail * bsize;
  }
}

function chainIn(value: unknown): StoredChain | undefined {
  const isChain =
    isJsonObject(value) &&
    typeof value['volume'] === 'string' &&
    typeof value['chainId'] === 'string' &&
    isJsonObject(value['stamp']);
  return isChain ? (value as unknown as StoredChain) : undefined;
}
