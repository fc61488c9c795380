import { refused, ShoalError, subcodeOf } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import type { Disk, DiskFile } from '../log/disk.ts';
import {
  alignUp,
  BLOCK_BYTES,
  damagedStateError,
  decodeHeader,
  encodeHeader,
  type FileKind,
  newSalt,
  RECORD_HEADER_BYTES,
  RecordCipher,
  type RecordLabel,
  WRONG_KEY,
} from '../log/encrypted-file.ts';
import type { KeyRing } from '../log/keys.ts';
import { releaseBuffer } from '../log/release-buffer.ts';
import { decodeSnapshotInfo, encodeSnapshotInfo, type SnapshotInfo } from './snapshot-info.ts';

/*
 * Snapshot files: the header block, a record with the metadata, records with the data, and an empty last record that
 * marks the file as complete. A snapshot is written under a temporary name and renamed once it is durable, so every
 * file without the temporary suffix is complete.
 */

const SNAPSHOT: FileKind = { magic: 'SHOALSNP', name: 'Raft snapshot' };

const SUFFIX = '.snapshot';
const TEMPORARY = '.tmp';
/** A snapshot is synced in steps of this size, because one sync of the whole file would delay writes of the log. */
const SYNC_EVERY_BYTES = 1024 * 1024;
/** Upper limit of the data in one record. */
const PIECE_BYTES_MAX = 1024 * 1024;

export interface SnapshotStoreOpts {
  readonly directory: string;
  /** Number of snapshot files to keep, including the newest. keep() changes it. */
  readonly keep: number;
}

export interface SnapshotStoreModules {
  readonly disk: Disk;
  readonly keys: KeyRing;
  readonly random: Random;
}

/** Returns the paths of the complete snapshots in a directory, oldest first. */
export function snapshotPaths(disk: Disk, directory: string): string[] {
  const names = disk.list(directory).filter((name) => name.endsWith(SUFFIX));
  return names.map((name) => `${directory}/${name}`);
}

/** The snapshot files of one state directory. */
export class SnapshotStore {
  readonly #opts: SnapshotStoreOpts;
  readonly #modules: SnapshotStoreModules;
  #keep: number;
  #latest: SnapshotInfo | undefined;
  #named = 0;
  /** Unfinished writers. Finished ones are removed when the next one is created. */
  #writers: SnapshotWriter[] = [];

  /** Opens the directory and deletes incomplete files of an earlier run. */
  constructor(opts: SnapshotStoreOpts, modules: SnapshotStoreModules) {
    this.#opts = opts;
    this.#keep = opts.keep;
    this.#modules = modules;
    modules.disk.makeDirectory(opts.directory);
    for (const name of modules.disk.list(opts.directory))
      if (name.endsWith(TEMPORARY)) modules.disk.remove(`${opts.directory}/${name}`);
    const newest = this.#paths().at(-1);
    if (newest === undefined) return;
    this.#latest = ownInfo(newest, modules);
  }

  /** Metadata of the newest complete snapshot. */
  get latest(): SnapshotInfo | undefined {
    return this.#latest;
  }

  /** Sets the number of files to keep, including the newest, from the next snapshot on. */
  keep(count: number): void {
    this.#keep = count;
  }

  /** Starts writing a snapshot. It exists once commit() has returned. */
  create(info: SnapshotInfo): SnapshotWriter {
    this.#named += 1;
    const temporary = `${this.#opts.directory}/${this.#named}${TEMPORARY}`;
    const writer = new SnapshotWriter(temporary, info, this.#modules, () => this.#install(temporary, info));
    this.#writers = [...this.#writers.filter(({ ended }) => !ended), writer];
    return writer;
  }

  /** Ids of the keys that existing and unfinished snapshots are encrypted with. */
  get keyIds(): readonly number[] {
    const written = this.#paths().map((path) => this.#keyIdOf(path));
    return [...written, ...this.#writers.filter(({ ended }) => !ended).map(({ keyId }) => keyId)];
  }

  /**
   * Encrypts the newest snapshot with the newest key, calling `pause` after each piece, and deletes the older
   * snapshots.
   */
  async reencrypt(pause: () => Promise<void>): Promise<void> {
    const info = this.#latest;
    if (info === undefined) return;
    const reader = this.read(info);
    try {
      if (reader.keyId !== this.#modules.keys.current.id) await this.#copy(reader, pause);
    } finally {
      reader.close();
    }
    for (const old of this.#paths().slice(0, -1)) this.#modules.disk.remove(old);
  }

  async #copy(reader: SnapshotReader, pause: () => Promise<void>): Promise<void> {
    const writer = this.create(reader.info);
    try {
      for (let piece = reader.next(); piece !== undefined; piece = reader.next()) {
        writer.write(piece);
        await pause();
      }
      writer.commit();
    } finally {
      writer.abort();
    }
  }

  #keyIdOf(path: string): number {
    const reader = new SnapshotReader(path, this.#modules);
    reader.close();
    return reader.keyId;
  }

  /** Opens a snapshot for reading. It stays readable after a newer one replaced it. */
  read(info: Pick<SnapshotInfo, 'index' | 'term'>): SnapshotReader {
    return new SnapshotReader(`${this.#opts.directory}/${nameOf(info)}`, this.#modules);
  }

  #install(temporary: string, info: SnapshotInfo): void {
    const { disk } = this.#modules;
    disk.rename(temporary, `${this.#opts.directory}/${nameOf(info)}`);
    disk.syncDirectory(this.#opts.directory);
    if (this.#latest === undefined || this.#latest.index <= info.index) this.#latest = info;
    for (const old of this.#paths().slice(0, -this.#keep)) disk.remove(old);
  }

  #paths(): string[] {
    return snapshotPaths(this.#modules.disk, this.#opts.directory);
  }
}

function nameOf({ index, term }: Pick<SnapshotInfo, 'index' | 'term'>): string {
  return `${String(index).padStart(16, '0')}-${String(term).padStart(16, '0')}${SUFFIX}`;
}

type WrittenFile = Pick<DiskFile, 'write' | 'sync' | 'close'>;

interface WriterModules extends Omit<SnapshotStoreModules, 'disk'> {
  readonly disk: Pick<Disk, 'remove'> & { open(path: string, how: 'create'): WrittenFile };
}

/** A snapshot that is being written. After a failed call only abort() is allowed. */
export class SnapshotWriter {
  readonly info: SnapshotInfo;
  /** Id of the key that the file is encrypted with. */
  readonly keyId: number;
  readonly #disk: WriterModules['disk'];
  readonly #path: string;
  readonly #file: WrittenFile;
  readonly #sealer: RecordCipher;
  readonly #install: () => void;
  /** Buffer for one encrypted record. Reused, so that writing a large state does not create as much garbage. */
  #scratch = Buffer.alloc(0);
  #sequence = 0;
  #at = BLOCK_BYTES;
  #unsynced = 0;
  #bytes = 0;
  #sealed = false;
  #ended = false;

  constructor(path: string, info: SnapshotInfo, modules: WriterModules, install: () => void) {
    const { disk, keys, random } = modules;
    this.info = info;
    this.keyId = keys.current.id;
    this.#disk = disk;
    this.#path = path;
    this.#install = install;
    const header = { number: info.index, firstSequence: 0, keyId: keys.current.id, salt: newSalt(random) };
    this.#sealer = new RecordCipher(SNAPSHOT, header, keys);
    this.#file = disk.open(path, 'create');
    this.#guarded(() => {
      this.#file.write(encodeHeader(SNAPSHOT, header), 0);
      this.#record(encodeSnapshotInfo(info), false);
    });
  }

  /** Committed or aborted. */
  get ended(): boolean {
    return this.#ended;
  }

  /** Bytes of data written so far. */
  get bytes(): number {
    return this.#bytes;
  }

  write(piece: Uint8Array): void {
    for (let from = 0; from < piece.length; from += PIECE_BYTES_MAX)
      this.#guarded(() => this.#record(piece.subarray(from, from + PIECE_BYTES_MAX), false));
    this.#bytes += piece.length;
  }

  /** Writes the last record and syncs. The file then needs no more disk space. */
  seal(): void {
    if (this.#sealed) return;
    this.#guarded(() => {
      this.#record(new Uint8Array(), true);
      this.#file.sync();
    });
    this.#file.close();
    this.#sealed = true;
  }

  /** Makes the snapshot durable, moves it into place and deletes the oldest files beyond the number to keep. */
  commit(): void {
    this.#refuseWhenEnded();
    this.seal();
    this.#install();
    this.#ended = true;
  }

  /** Deletes the unfinished file. Does nothing after commit() or an earlier abort(). */
  abort(): void {
    if (this.#ended) return;
    this.#ended = true;
    if (!this.#sealed) this.#file.close();
    this.#disk.remove(this.#path);
  }

  #refuseWhenEnded(): void {
    if (this.#ended) throw new ShoalError('CANCELLED', 'the snapshot was aborted');
  }

  #guarded(work: () => void): void {
    this.#refuseWhenEnded();
    try {
      work();
    } catch (error) {
      this.abort();
      throw error;
    }
  }

  #record(content: Uint8Array, last: boolean): void {
    const size = RecordCipher.sizeOf(content.length);
    if (this.#scratch.length < size) this.#scratch = Buffer.alloc(size);
    const bytes = this.#scratch.subarray(0, size);
    const label: RecordLabel = { sequence: this.#sequence, group: 0, last };
    this.#sealer.seal(bytes, 0, label, content);
    this.#file.write(bytes, this.#at);
    this.#sequence += 1;
    this.#at += bytes.length;
    this.#unsynced += bytes.length;
    if (this.#unsynced < SYNC_EVERY_BYTES) return;
    this.#file.sync();
    this.#unsynced = 0;
  }
}

/** Reads a snapshot. Throws FAILED_PRECONDITION if the file is damaged. */
export class SnapshotReader {
  readonly info: SnapshotInfo;
  /** Id of the key that the file is encrypted with. */
  readonly keyId: number;
  readonly #path: string;
  readonly #file: DiskFile;
  readonly #sealer: RecordCipher;
  #sequence = 0;
  #at = BLOCK_BYTES;

  constructor(path: string, modules: Pick<SnapshotStoreModules, 'disk' | 'keys'>) {
    this.#path = path;
    this.#file = modules.disk.open(path, 'read');
    try {
      const block = Buffer.alloc(BLOCK_BYTES);
      const header = decodeHeader(SNAPSHOT, path, block.subarray(0, this.#file.read(block, 0)));
      this.#sealer = new RecordCipher(SNAPSHOT, header, modules.keys);
      this.keyId = header.keyId;
      this.info = decodeSnapshotInfo(this.#record().content);
    } catch (error) {
      this.#file.close();
      throw error;
    }
  }

  /** Returns the next piece of data; undefined after the last. */
  next(): Uint8Array | undefined {
    const { content, last } = this.#record();
    return last ? undefined : content;
  }

  /** Skips `bytes` of data and returns the rest of the piece in which they end. */
  skip(bytes: number): Uint8Array {
    let left = bytes;
    while (left > 0) {
      const piece = this.next();
      if (piece === undefined)
        throw damagedStateError(`${SNAPSHOT.name} ${this.#path} has less than ${bytes} bytes`);
      if (piece.length > left) return piece.subarray(left);
      left -= piece.length;
    }
    return new Uint8Array();
  }

  close(): void {
    this.#file.close();
  }

  #record(): { content: Buffer; last: boolean } {
    const head = Buffer.alloc(RECORD_HEADER_BYTES);
    this.#file.read(head, this.#at);
    const length = Math.min(RecordCipher.lengthIn(head), 2 * PIECE_BYTES_MAX);
    const bytes = Buffer.alloc(alignUp(RECORD_HEADER_BYTES + length, 8));
    const readBytes = bytes.subarray(0, this.#file.read(bytes, this.#at));
    const record = this.#sealer.find(readBytes, 0);
    if (record === undefined || record.sequence !== this.#sequence)
      throw damagedStateError(`${SNAPSHOT.name} ${this.#path} is damaged at byte ${this.#at}`);
    this.#sequence += 1;
    this.#at += record.end;
    const content = this.#sealer.open(readBytes, record);
    releaseBuffer(bytes);
    return { content, last: record.last };
  }
}

/** Reads a snapshot's metadata. If decryption fails, either the snapshot or the key file belongs to another manager. */
function ownInfo(path: string, modules: SnapshotStoreModules): SnapshotInfo {
  try {
    const reader = new SnapshotReader(path, modules);
    reader.close();
    return reader.info;
  } catch (error) {
    if (subcodeOf(error) !== 'wrong-key') throw error;
    throw refused(
      `${SNAPSHOT.name} ${path} is not this manager's, or keys.json is not: ${WRONG_KEY}. Nothing was changed. ` +
        'Put back the file that belongs to this manager',
      { cause: error },
    );
  }
}
