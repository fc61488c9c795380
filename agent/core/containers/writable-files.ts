import { createHash } from 'node:crypto';
import {
  chmodSync,
  chownSync,
  closeSync,
  constants,
  existsSync,
  linkSync,
  mkdirSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { maybeParseJson } from '#proto/base/json.ts';
import type { MemoryFile } from '../engine.ts';
import { syncToDiskNow } from '../linux/files/durable.ts';
import { openWithoutWaiting } from '../linux/files/handle.ts';
import { entryNames, maybeReadText } from '../linux/files/maybe-read.ts';

/*
 * The files that a Compose file binds without `:ro`. A container has a hard link to the file of its predecessor, so no write is
 * lost while both run, and the file lasts as long as any container of the replica.
 */

/** The suffix of a file's record. */
const RECORD = '.json';

/** The project's version of a file. */
interface Original {
  readonly sha256: string;
  readonly bytes: number;
}

interface FileRecord extends Original {
  readonly destination: string;
  /** The owner and mode that the spec asks for. A container may change the real ones. */
  readonly access: string;
  /** The project has another version than the one that a task has changed. */
  readonly isConflict: boolean;
}

export type WrittenFile = Pick<FileRecord, 'destination' | 'isConflict'>;

/** The writable files of one container. */
export class WritableFiles {
  readonly #folder: string;

  constructor(containerFolder: string) {
    this.#folder = join(containerFolder, 'writable');
  }

  /** Links the files of another container that this one lacks. */
  inherit(other: WritableFiles): void {
    for (const name of other.#names()) {
      const [from, to] = [join(other.#folder, name), join(this.#folder, name)];
      const record = readRecord(from);
      if (record === undefined || readRecord(to) !== undefined) continue;
      this.#makeFolder();
      rmSync(to, { force: true });
      linkSync(from, to);
      this.#putRecord(to, record);
    }
  }

  /** Returns the path of a file. If a task has changed the file, that version stays. */
  provide({ destination, data, uid, gid, mode }: MemoryFile): string {
    const path = join(this.#folder, sha256Of(destination));
    const [before, access] = [readRecord(path), `${uid}:${gid}:${mode}`];
    const wanted = { sha256: sha256Of(data), bytes: data.length };
    const isOutdated = before?.sha256 !== wanted.sha256 && !(before && hasContent(path, wanted));
    const isConflict = isOutdated && before !== undefined && !hasContent(path, before);
    const isNew = isOutdated && !isConflict;
    if (isNew) this.#create(path, data);
    if (isNew || before?.access !== access) {
      chownSync(path, uid, gid);
      chmodSync(path, mode);
    }
    this.#putRecord(path, { ...(isConflict ? before : wanted), destination, access, isConflict });
    return path;
  }

  /** Deletes inherited files that the container does not mount. */
  keepOnly(files: readonly MemoryFile[]): void {
    const kept = files.map(({ destination }) => sha256Of(destination));
    for (const name of this.#names().filter((each) => !kept.includes(each)))
      for (const entry of [name + RECORD, name]) rmSync(join(this.#folder, entry), { force: true });
  }

  /** Returns the files whose content is not the project's. */
  written(): WrittenFile[] {
    return this.#names().flatMap((name) => {
      const record = readRecord(join(this.#folder, name));
      if (record === undefined || hasContent(join(this.#folder, name), record)) return [];
      return { destination: record.destination, isConflict: record.isConflict };
    });
  }

  #names(): string[] {
    return entryNames(this.#folder)
      .filter((name) => name.endsWith(RECORD))
      .map((name) => name.slice(0, -RECORD.length));
  }

  /** A container can make its file a setuid program, which no user of the machine may reach. */
  #makeFolder(): void {
    mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
  }

  /** Makes a new file, because the predecessor may still use the old one. An incomplete file has no record. */
  #create(path: string, data: Uint8Array): void {
    this.#makeFolder();
    for (const each of [path + RECORD, path]) rmSync(each, { force: true });
    writeFileSync(path, data, { mode: 0o600, flush: true });
  }

  #putRecord(path: string, record: FileRecord): void {
    writeFileSync(`${path}.new`, JSON.stringify(record), { flush: true });
    renameSync(`${path}.new`, path + RECORD);
    syncToDiskNow(this.#folder);
  }
}

function readRecord(path: string): FileRecord | undefined {
  const text = existsSync(path) ? maybeReadText(path + RECORD) : undefined;
  return text === undefined ? undefined : (maybeParseJson(text) as FileRecord | undefined);
}

/** Reads no more than the original's size, because the file can grow without limit. A file with a lease counts as changed. */
function hasContent(path: string, { sha256, bytes }: Original): boolean {
  const handle = statSync(path).size === bytes ? openWithoutWaiting(path, constants.O_RDONLY) : undefined;
  if (handle === undefined) return false;
  try {
    const content = Buffer.alloc(bytes);
    return sha256Of(content.subarray(0, readSync(handle, content))) === sha256;
  } finally {
    closeSync(handle);
  }
}

function sha256Of(data: string | Uint8Array): string {
  return createHash('sha256').update(data).digest('hex');
}
