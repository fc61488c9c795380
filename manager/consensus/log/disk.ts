import {
  closeSync,
  fdatasyncSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { DirectFile } from './direct-file.ts';

/*
 * The file operations of consensus. They are synchronous: the thread does nothing but Raft, and a call through the
 * thread pool costs more than the sync itself. Tests use a simulated disk with the same interface.
 */

/** An open file. Offsets and counts are in bytes. */
export interface DiskFile {
  size(): number;
  /** Reads up to `into.length` bytes and returns how many were read. */
  read(into: Uint8Array, at: number): number;
  /** Writes all of `bytes` or throws. Durable only after sync(). */
  write(bytes: Uint8Array, at: number): void;
  /**
   * Writes whole blocks over existing blocks; durable on return. Returns false, with nothing written, if the file
   * system does not support it.
   */
  writeThrough?(bytes: Uint8Array, at: number): boolean;
  truncate(bytes: number): void;
  /** Makes all written bytes durable. After a failure their state on disk is undefined. */
  sync(): void;
  close(): void;
}

export interface Disk {
  /** Creates a directory and its parents; succeeds if it exists. */
  makeDirectory(path: string): void;
  /** The file names in a directory, sorted. */
  list(path: string): readonly string[];
  /** `create` makes a file that only its owner can read, and fails if it exists. */
  open(path: string, how: 'read' | 'write' | 'create'): DiskFile;
  rename(from: string, to: string): void;
  remove(path: string): void;
  /** Makes created, renamed and removed names in a directory durable. */
  syncDirectory(path: string): void;
}

const FLAGS = { read: 'r', write: 'r+', create: 'wx+' } as const;
const OWNER_ONLY = 0o600;

/** The file system of this machine. */
export const machineDisk: Disk = {
  makeDirectory(path) {
    if (mkdirSync(path, { recursive: true, mode: 0o700 }) !== undefined)
      machineDisk.syncDirectory(dirname(path));
  },
  list: (path) => readdirSync(path).sort(),
  open: (path, how) => new MachineFile(openSync(path, FLAGS[how], OWNER_ONLY)),
  rename: renameSync,
  remove: (path) => rmSync(path),
  syncDirectory(path) {
    const handle = openSync(path, 'r');
    try {
      fsyncSync(handle);
    } finally {
      closeSync(handle);
    }
  },
};

class MachineFile implements DiskFile {
  readonly #handle: number;
  /** Opened on the first call of writeThrough; null if not supported. */
  #direct: DirectFile | null | undefined;

  constructor(handle: number) {
    this.#handle = handle;
  }

  size(): number {
    return fstatSync(this.#handle).size;
  }

  read(into: Uint8Array, at: number): number {
    let done = 0;
    while (done < into.length) {
      const count = readSync(this.#handle, into, done, into.length - done, at + done);
      if (count === 0) break;
      done += count;
    }
    return done;
  }

  write(bytes: Uint8Array, at: number): void {
    let done = 0;
    while (done < bytes.length) done += writeSync(this.#handle, bytes, done, bytes.length - done, at + done);
  }

  writeThrough(bytes: Uint8Array, at: number): boolean {
    if (this.#direct === undefined) this.#direct = DirectFile.of(this.#handle) ?? null;
    return this.#direct?.write(bytes, at) ?? false;
  }

  truncate(bytes: number): void {
    ftruncateSync(this.#handle, bytes);
  }

  sync(): void {
    fdatasyncSync(this.#handle);
  }

  close(): void {
    this.#direct?.close();
    closeSync(this.#handle);
  }
}

/** Whether a write failed because the disk or the quota is full, the only disk error that is retried. */
export function isDiskFull(error: unknown): boolean {
  const code = error instanceof Error && 'code' in error ? error.code : undefined;
  return code === 'ENOSPC' || code === 'EDQUOT';
}

/** Returns the whole content of a file. */
export function readWholeFile(disk: Disk, path: string): Buffer {
  const file = disk.open(path, 'read');
  try {
    const bytes = Buffer.alloc(file.size());
    return bytes.subarray(0, file.read(bytes, 0));
  } finally {
    file.close();
  }
}

/** Replaces a file atomically; durable on return. */
export function writeAtomically(disk: Disk, directory: string, name: string, bytes: Uint8Array): void {
  const temporary = `${directory}/${name}.tmp`;
  if (disk.list(directory).includes(`${name}.tmp`)) disk.remove(temporary);
  const file = disk.open(temporary, 'create');
  try {
    file.write(bytes, 0);
    file.sync();
  } finally {
    file.close();
  }
  disk.rename(temporary, `${directory}/${name}`);
  disk.syncDirectory(directory);
}
