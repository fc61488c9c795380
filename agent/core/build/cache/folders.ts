import { createHash } from 'node:crypto';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import { Mutex } from '#proto/base/mutex.ts';
import { replaceFile } from '../../linux/files/durable.ts';
import { syncFileSystem } from '../../linux/sys.ts';
import type { KeptFolder, KeptFolders } from './build-cache.ts';

/** A folder for `RUN --mount=type=cache`, in use until it is released. */
export interface UsedCache {
  readonly path: string;
  /** True if no step has used the folder before. */
  readonly isNew: boolean;
  release(): void;
}

export interface CacheOpts {
  readonly sharing: 'shared' | 'private' | 'locked';
  readonly owner: { readonly uid: number; readonly gid: number };
  readonly mode: number;
}

/** Saved beside a folder after each use. */
interface UseRecord {
  /** The mount's `id`, which is its target by default. */
  readonly mount: string;
  readonly createdAtMs: number;
  readonly usedAtMs: number;
  readonly useCount: number;
}

/** Length of BuildKit's ids. */
const ID_LENGTH = 25;
const CONTENT = 'files';
const USE_RECORD = 'use.json';
/** Marker file that exists while the content may not be synced. Compilers would trust files that a power loss emptied. */
const UNSYNCED = 'unsynced';

/**
 * The folders of `RUN --mount=type=cache`, which outlive builds. With `private`, a step gets another folder while the
 * first is in use; with `locked`, it waits.
 */
export class CacheFolders implements KeptFolders {
  readonly kind = 'exec.cachemount';
  readonly #root: string;
  readonly #clock: Clock;
  readonly #users = new Map<string, number>();
  /** The folders that this process has marked UNSYNCED, each with a token that identifies its latest use. */
  readonly #marked = new Map<string, symbol>();
  readonly #marking = new Mutex();
  readonly #locks = new Map<string, Mutex>();

  constructor(root: string, { clock }: { readonly clock: Clock }) {
    this.#root = root;
    this.#clock = clock;
  }

  async use(id: string, opts: CacheOpts, signal: AbortSignal): Promise<UsedCache> {
    const name = createHash('sha256').update(id).digest('hex').slice(0, ID_LENGTH);
    const path = join(this.#root, opts.sharing === 'private' ? this.#unused(name) : name);
    const unlock = opts.sharing === 'locked' ? await this.#lock(path, signal) : () => undefined;
    const content = join(path, CONTENT);
    this.#users.set(path, (this.#users.get(path) ?? 0) + 1);
    const release = (): void => {
      const others = (this.#users.get(path) ?? 1) - 1;
      if (others === 0) this.#users.delete(path);
      else this.#users.set(path, others);
      unlock();
      this.#recordUse(path, id);
      if (others === 0) void this.#unmarkWhenSynced(path);
    };
    try {
      return { path: content, isNew: await this.#marking.run(() => this.#prepare(path, opts)), release };
    } catch (error) {
      release();
      throw error;
    }
  }

  /** Marks a folder UNSYNCED; first empties it if an earlier daemon left the marker. Returns whether its content is new. */
  async #prepare(path: string, opts: CacheOpts): Promise<boolean> {
    const [content, mark] = [join(path, CONTENT), join(path, UNSYNCED)];
    const isMarked = existsSync(mark);
    if (isMarked && !this.#marked.has(path)) await rm(content, { recursive: true, force: true });
    const isNew = !existsSync(content);
    if (isNew) makeFolder(content, opts);
    this.#marked.set(path, Symbol());
    if (!isMarked) await replaceFile(mark, '');
    return isNew;
  }

  async #unmarkWhenSynced(path: string): Promise<void> {
    const use = this.#marked.get(path);
    try {
      await syncFileSystem(path);
      if (use === undefined || use !== this.#marked.get(path) || this.#users.has(path)) return;
      rmSync(join(path, UNSYNCED), { force: true });
      this.#marked.delete(path);
    } catch {
      // The mark stays, and the next daemon begins with an empty folder.
    }
  }

  list(): KeptFolder[] {
    if (!existsSync(this.#root)) return [];
    return readdirSync(this.#root).map((name) => {
      const path = join(this.#root, name);
      const { mount, ...use } = recordIn(path);
      const paths = { path, content: join(path, CONTENT) };
      const description = `cached mount ${mount}`;
      return { id: name, ...paths, description, ...use, inUse: this.#users.has(path) };
    });
  }

  #recordUse(path: string, mount: string): void {
    try {
      const { createdAtMs, useCount } = recordIn(path);
      const record: UseRecord = {
        mount,
        createdAtMs,
        usedAtMs: this.#clock.wallMs(),
        useCount: useCount + 1,
      };
      writeFileSync(join(path, USE_RECORD), JSON.stringify(record));
    } catch {
      // If the record cannot be written, as on a full disk, this use of the folder is not counted.
    }
  }

  #unused(name: string): string {
    let number = 0;
    const numbered = (): string => (number === 0 ? name : `${name}.${number}`);
    while (this.#users.has(join(this.#root, numbered()))) number++;
    return numbered();
  }

  /** Waits until no other step has locked the folder, and returns the function that unlocks it. */
  async #lock(path: string, signal: AbortSignal): Promise<() => void> {
    const mutex = this.#locks.get(path) ?? new Mutex();
    this.#locks.set(path, mutex);
    const [locked, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const cancel = (): void => locked.reject(signal.reason);
    signal.addEventListener('abort', cancel, { once: true });
    void mutex.run(async () => {
      signal.removeEventListener('abort', cancel);
      if (signal.aborted) return cancel();
      locked.resolve();
      await released.promise;
    });
    await locked.promise;
    return () => released.resolve();
  }
}

function makeFolder(path: string, { owner, mode }: CacheOpts): void {
  mkdirSync(path, { recursive: true });
  chownSync(path, owner.uid, owner.gid);
  // Unlike mkdir, chmod ignores the umask.
  chmodSync(path, mode);
}

/** Reads the use record of a folder. If it is missing or damaged, the folder's creation counts as its last use. */
function recordIn(path: string): UseRecord {
  try {
    return JSON.parse(readFileSync(join(path, USE_RECORD), 'utf8')) as UseRecord;
  } catch {
    const createdAtMs = Math.round(statSync(path).birthtimeMs);
    return { mount: '', createdAtMs, usedAtMs: createdAtMs, useCount: 0 };
  }
}
