import type { EntryType, TarSink } from '#proto/image/tar-entry.ts';
import { BLOCK_BYTES, invalidArchiveError, numberAt, octalAt, textAt, textBeforeZero } from './fields.ts';
import { type SparseFile, type SparseRecords, sparseIn, sparsePairsIn, takeSparseRecord } from './sparse.ts';

/*
 * Reads tar archives in chunks of any size: POSIX.1-2001 "pax", ustar, and GNU's long names, large numbers and sparse
 * files. The input is not trusted: each length is checked against a limit before memory is allocated.
 */

/**
 * Maximum size of an extended header, which is held in memory. It contains names and attributes of up to 64 KiB each.
 */
const EXTENDED_BYTES_MAX = 1024 * 1024;
/**
 * Maximum number of extended headers for one entry. Real archives need three: long name, long link target and pax
 * records.
 */
const EXTENDED_MAX = 8;
const ID_MAX = 2 ** 32 - 1;

const TYPES: Readonly<Record<string, EntryType>> = {
  '0': 'file',
  '\0': 'file',
  '7': 'file',
  S: 'file',
  '1': 'link',
  '2': 'symlink',
  '3': 'char',
  '4': 'block',
  '5': 'directory',
  '6': 'fifo',
};

interface Extended {
  name?: string;
  linkName?: string;
  size?: number;
  uid?: number;
  gid?: number;
  mtime?: number;
  xattrs: Map<string, Buffer>;
  sparse?: SparseRecords;
  sparseName?: string;
}

type Collecting = 'pax' | 'name' | 'link' | 'ignored';

const COLLECTS: Readonly<Record<string, Collecting>> = { x: 'pax', g: 'ignored', L: 'name', K: 'link' };

export class TarReader {
  readonly #sink: TarSink;
  readonly #block = Buffer.alloc(BLOCK_BYTES);
  #blockFilled = 0;
  #left = 0;
  #padding = 0;
  #collecting: Collecting | undefined;
  #collected: Buffer[] = [];
  #extended: Extended = { xattrs: new Map() };
  #inEntry = false;
  #sparse: SparseFile | undefined;
  /** Content size of a sparse file whose map continues in blocks after the header; undefined if no such block is due. */
  #behindMap: number | undefined;
  #zeroBlocks = 0;
  #extendedSeen = 0;

  constructor(sink: TarSink) {
    this.#sink = sink;
  }

  /**
   * Reads the next bytes of the archive. INVALID_ARGUMENT if they are not a tar archive. Bytes after the end of the
   * archive are ignored.
   */
  write(chunk: Buffer): void {
    let at = 0;
    while (at < chunk.length && this.#zeroBlocks < 2) {
      if (this.#left > 0) at += this.#content(chunk, at);
      else if (this.#padding > 0) at += this.#skipPadding(chunk.length - at);
      else at += this.#header(chunk, at);
    }
  }

  /**
   * Ends the archive. Throws if it ends within an entry. The end marker and the padding of the last entry may be
   * missing: Docker's client omits both when it adds a Dockerfile to a build context.
   */
  end(): void {
    const isWithin = this.#left > 0 || this.#collecting !== undefined || this.#behindMap !== undefined;
    if (this.#blockFilled > 0 || isWithin) {
      throw invalidArchiveError('unexpected end of the archive');
    }
  }

  #content(chunk: Buffer, at: number): number {
    const length = Math.min(this.#left, chunk.length - at);
    const bytes = chunk.subarray(at, at + length);
    if (this.#collecting === undefined && this.#sparse) this.#sparse.data(bytes, this.#sink);
    else if (this.#collecting === undefined) this.#sink.data(bytes);
    else if (this.#collecting !== 'ignored') this.#collected.push(Buffer.from(bytes));
    this.#left -= length;
    if (this.#left === 0) this.#endOfContent();
    return length;
  }

  #skipPadding(available: number): number {
    const length = Math.min(this.#padding, available);
    this.#padding -= length;
    return length;
  }

  #header(chunk: Buffer, at: number): number {
    const length = Math.min(BLOCK_BYTES - this.#blockFilled, chunk.length - at);
    chunk.copy(this.#block, this.#blockFilled, at, at + length);
    this.#blockFilled += length;
    if (this.#blockFilled < BLOCK_BYTES) return length;
    this.#blockFilled = 0;
    if (this.#behindMap !== undefined) this.#moreMap(this.#block, this.#behindMap);
    else if (isZero(this.#block)) this.#zeroBlocks++;
    else this.#begin(this.#block);
    return length;
  }

  #begin(block: Buffer): void {
    this.#zeroBlocks = 0;
    checkSum(block);
    const flag = String.fromCharCode(block[156] as number);
    const size = numberAt(block, 124, 12, 'size');
    const collecting = COLLECTS[flag];
    if (collecting === undefined) return this.#beginEntry(block, flag, size);
    if (size > EXTENDED_BYTES_MAX) throw invalidArchiveError(`extended header of ${size} bytes`);
    this.#extendedSeen += 1;
    if (this.#extendedSeen > EXTENDED_MAX)
      throw invalidArchiveError('too many extended headers for one entry');
    this.#collecting = collecting;
    this.#expect(size);
  }

  #beginEntry(block: Buffer, flag: string, headerSize: number): void {
    const extended = this.#extended;
    this.#extended = { xattrs: new Map() };
    this.#extendedSeen = 0;
    const size = extended.size ?? headerSize;
    const rawName = extended.sparseName ?? extended.name ?? nameIn(block);
    const type = rawName.endsWith('/') && TYPES[flag] === 'file' ? 'directory' : TYPES[flag];
    if (type === undefined) {
      this.#collecting = 'ignored';
      return this.#expect(size);
    }
    const hasContent = type === 'file';
    const sparse = hasContent ? sparseIn(block, flag, extended.sparse) : undefined;
    this.#sparse = sparse?.file;
    this.#inEntry = true;
    this.#sink.entry({
      name: rawName.replace(/\/+$/, ''),
      type,
      mode: numberAt(block, 100, 8, 'mode') & 0o7777,
      uid: idOf(extended.uid ?? numberAt(block, 108, 8, 'uid'), 'uid'),
      gid: idOf(extended.gid ?? numberAt(block, 116, 8, 'gid'), 'gid'),
      size: hasContent ? (sparse?.file.realSize ?? size) : 0,
      ...(sparse && { storedSize: size }),
      mtime: extended.mtime ?? numberAt(block, 136, 12, 'mtime', true),
      linkName: extended.linkName ?? textAt(block, 157, 100),
      major: numberAt(block, 329, 8, 'device'),
      minor: numberAt(block, 337, 8, 'device'),
      xattrs: extended.xattrs,
    });
    if (sparse?.isMore) this.#behindMap = size;
    // The size field of a link describes its target; no content follows.
    else this.#expect(hasContent ? size : 0);
  }

  /** Reads a block that continues the map of a sparse file after its header. */
  #moreMap(block: Buffer, size: number): void {
    const { numbers, isMore } = sparsePairsIn(block);
    this.#sparse?.extend(numbers);
    if (isMore) return;
    this.#behindMap = undefined;
    this.#expect(size);
  }

  #expect(size: number): void {
    this.#left = size;
    this.#padding = (BLOCK_BYTES - (size % BLOCK_BYTES)) % BLOCK_BYTES;
    if (size === 0) this.#endOfContent();
  }

  #endOfContent(): void {
    const collecting = this.#collecting;
    const collected = Buffer.concat(this.#collected);
    this.#collecting = undefined;
    this.#collected = [];
    if (collecting === 'name') this.#extended.name = textBeforeZero(collected);
    else if (collecting === 'link') this.#extended.linkName = textBeforeZero(collected);
    else if (collecting === 'pax') readPax(collected, this.#extended);
    else if (this.#inEntry) {
      this.#inEntry = false;
      this.#sparse?.end(this.#sink);
      this.#sparse = undefined;
      this.#sink.endEntry();
    }
  }
}

/** True if a tar archive can start with this 512-byte block: the checksum matches. */
export function isTarHeader(block: Buffer): boolean {
  return block.length === BLOCK_BYTES && !isZero(block) && octalAt(block, 148, 8) === sumOf(block);
}

/** Reads pax records, `length key=value\n`. The length includes its own digits (POSIX pax, "Extended Header"). */
function readPax(bytes: Buffer, into: Extended): void {
  for (let at = 0; at < bytes.length;) {
    const space = bytes.indexOf(0x20, at);
    const length = space < 0 ? Number.NaN : Number(bytes.toString('latin1', at, space));
    const end = at + length;
    const equals = bytes.indexOf(0x3d, space);
    const isComplete = Number.isInteger(length) && end <= bytes.length && equals > space && equals < end;
    if (!isComplete || bytes[end - 1] !== 0x0a) throw invalidArchiveError('malformed extended header');
    takeRecord(bytes.toString('latin1', space + 1, equals), bytes.subarray(equals + 1, end - 1), into);
    at = end;
  }
}

const XATTR_PREFIX = 'SCHILY.xattr.';
const SPARSE_PREFIX = 'GNU.sparse.';

function takeRecord(key: string, value: Buffer, into: Extended): void {
  if (key.startsWith(XATTR_PREFIX)) {
    into.xattrs.set(key.slice(XATTR_PREFIX.length), Buffer.from(value));
    return;
  }
  const text = value.toString('latin1');
  if (key.startsWith(SPARSE_PREFIX)) return takeSparse(key.slice(SPARSE_PREFIX.length), text, into);
  if (key === 'path') into.name = nonZero(text, key);
  else if (key === 'linkpath') into.linkName = nonZero(text, key);
  else if (key === 'size') into.size = decimal(text, key);
  else if (key === 'uid') into.uid = decimal(text, key);
  else if (key === 'gid') into.gid = decimal(text, key);
  else if (key === 'mtime') into.mtime = fraction(text, key);
}

/**
 * `GNU.sparse.name` is the real file name. The header has a placeholder name for programs that do not support sparse files.
 */
function takeSparse(key: string, text: string, into: Extended): void {
  if (key === 'name') into.sparseName = nonZero(text, key);
  into.sparse ??= { numbers: [] };
  takeSparseRecord(into.sparse, key, text);
}

/** Refuses names with a zero byte, at which system calls would cut them off. */
function nonZero(text: string, key: string): string {
  if (text.includes('\0')) throw invalidArchiveError(`extended header: ${key} has a zero byte`);
  return text;
}

function idOf(value: number, what: string): number {
  if (value > ID_MAX) throw invalidArchiveError(`${what} is out of range`);
  return value;
}

function decimal(text: string, key: string): number {
  const value = /^\d+$/.test(text) ? Number(text) : Number.NaN;
  if (!Number.isSafeInteger(value)) throw invalidArchiveError(`extended header: ${key} is no number`);
  return value;
}

function fraction(text: string, key: string): number {
  if (!/^-?\d+(\.\d*)?$/.test(text)) throw invalidArchiveError(`extended header: ${key} is no number`);
  return Number(text);
}

function nameIn(block: Buffer): string {
  const name = textAt(block, 0, 100);
  const isUstar = block.toString('latin1', 257, 263) === 'ustar\0';
  const prefix = isUstar ? textAt(block, 345, 155) : '';
  return prefix === '' ? name : `${prefix}/${name}`;
}

function checkSum(block: Buffer): void {
  if (octalAt(block, 148, 8) !== sumOf(block)) throw invalidArchiveError('invalid tar header');
}

/** Returns the header checksum: the sum of all bytes, with the checksum field counted as spaces. */
function sumOf(block: Buffer): number {
  let sum = 0;
  for (let i = 0; i < BLOCK_BYTES; i++) sum += i >= 148 && i < 156 ? 0x20 : (block[i] as number);
  return sum;
}

const ZERO = Buffer.alloc(BLOCK_BYTES);

function isZero(block: Buffer): boolean {
  return block[0] === 0 && block.equals(ZERO);
}
