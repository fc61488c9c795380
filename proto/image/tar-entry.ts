/*
 * File names are bytes and need not be valid UTF-8. The tar and tree modules therefore hold a name as a latin1 string,
 * with one character for each byte. `pathOf` converts it to a path for system calls.
 */

export type EntryType = 'file' | 'link' | 'symlink' | 'char' | 'block' | 'directory' | 'fifo';

export interface TarEntry {
  /** File name in latin1 form, without a trailing slash. */
  readonly name: string;
  readonly type: EntryType;
  /** Permission bits with set-uid, set-gid and sticky. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /** Size of a regular file in bytes, holes included; 0 for all other types. */
  readonly size: number;
  /** For sparse files: number of content bytes in the archive, without the holes. */
  readonly storedSize?: number;
  /** Modification time in seconds since the epoch, possibly with a fraction. */
  readonly mtime: number;
  /** Target of a hard or symbolic link, in latin1 form. */
  readonly linkName: string;
  readonly major: number;
  readonly minor: number;
  readonly xattrs: ReadonlyMap<string, Buffer>;
}

/**
 * Receives the entries of an archive in order: `entry`, then the content as `data` and `hole` calls, then `endEntry`.
 */
export interface TarSink {
  entry(entry: TarEntry): void;
  /** `bytes` is a view of the reader's buffer and valid only during the call. */
  data(bytes: Buffer): void;
  /** Reports a hole of this many zero bytes in a sparse file. */
  hole(bytes: number): void;
  endEntry(): void;
}

/** Converts a file name from its latin1 form to the bytes that system calls expect. */
export function pathOf(name: string): Buffer {
  return Buffer.from(name, 'latin1');
}

/** Converts text to the latin1 form of a file name. */
export function nameOf(text: string): string {
  return Buffer.from(text, 'utf8').toString('latin1');
}

/** Converts a file name to text for messages. Invalid UTF-8 becomes replacement characters. */
export function decodeFileName(name: string): string {
  return Buffer.from(name, 'latin1').toString('utf8');
}
