import type { ShoalError } from '#proto/base/errors.ts';
import type { TarSink } from '#proto/image/tar-entry.ts';
import { BLOCK_BYTES, invalidArchiveError, numberAt } from './fields.ts';

/*
 * Sparse files in the formats of GNU tar (GNU tar manual, "Storing Sparse Files"). The map of content and holes is in
 * the header and the blocks after it (type S), in extended headers (PAX 0.0 and 0.1) or before the content (PAX 1.0).
 */

/** Maximum number of content fragments in one sparse file. */
const FRAGMENTS_MAX = 100_000;
/** Maximum number of digits of a number in a sparse file map. */
const DIGITS_MAX = 20;

/** Positions in a type S header: the first four pairs of the map, the flag for further map blocks and the file size. */
const OLD_HEADER = { pairsAt: 386, pairs: 4, isMoreAt: 482, realSizeAt: 483 } as const;
/** Number of pairs in each further map block. */
const PAIRS_BEHIND = 21;
/** Size of a pair (offset and length) in bytes. */
const PAIR = 24;

/** A part of a sparse file with content. */
interface Fragment {
  readonly offset: number;
  readonly length: number;
}

/** The `GNU.sparse.*` records of an extended header. */
export interface SparseRecords {
  major?: string;
  minor?: string;
  realSize?: number;
  /** Offset and length of each fragment, alternating. */
  readonly numbers: number[];
}

/** Stores the record `GNU.sparse.KEY` of an extended header. The reader handles the key `name` itself. */
export function takeSparseRecord(into: SparseRecords, key: string, text: string): void {
  if (key === 'major') into.major = text;
  else if (key === 'minor') into.minor = text;
  else if (key === 'size' || key === 'realsize') into.realSize = numberOf(text);
  else if (key === 'offset' || key === 'numbytes') takeNumber(into.numbers, text);
  else if (key === 'map') for (const part of text.split(',')) takeNumber(into.numbers, part);
}

/** A sparse file; `isMore` is true if its map continues in the next block. */
export interface SparseStart {
  readonly file: SparseFile;
  readonly isMore: boolean;
}

/** Returns the sparse file that a header and its extended headers describe; undefined for a file without holes. */
export function sparseIn(
  block: Buffer,
  flag: string,
  records: SparseRecords | undefined,
): SparseStart | undefined {
  if (flag !== 'S') return records && { file: sparseOf(records), isMore: false };
  const { pairsAt: at, pairs, isMoreAt, realSizeAt } = OLD_HEADER;
  const realSize = numberAt(block, realSizeAt, 12, 'size');
  const file = new SparseFile(realSize, { numbers: pairsAt(block, at, pairs), mapIn: 'header' });
  return { file, isMore: block[isMoreAt] !== 0 };
}

/** Reads a map block that follows a type S header. */
export function sparsePairsIn(block: Buffer): { readonly numbers: number[]; readonly isMore: boolean } {
  return { numbers: pairsAt(block, 0, PAIRS_BEHIND), isMore: block[PAIRS_BEHIND * PAIR] !== 0 };
}

/**
 * Creates a sparse file from pax records. In version 1.0 the map precedes the content; in older versions the records
 * contain it.
 */
function sparseOf({ major, minor, realSize, numbers }: SparseRecords): SparseFile {
  if (realSize === undefined) throw invalidArchiveError('sparse file without its size');
  if (major === undefined || major === '0') return new SparseFile(realSize, { numbers, mapIn: 'header' });
  if (major === '1' && minor === '0') return new SparseFile(realSize, { numbers: [], mapIn: 'content' });
  throw invalidArchiveError(`sparse files of version ${major}.${minor ?? ''} are not supported`);
}

export interface SparseMap {
  readonly numbers: number[];
  readonly mapIn: 'header' | 'content';
}

/** Passes the content of a sparse file to a sink, with its holes in the right places. */
export class SparseFile {
  readonly realSize: number;
  readonly #numbers: number[];
  #fragments: Fragment[] | undefined;
  #textMap: TextMap | undefined;
  #at = 0;
  #index = 0;
  /** Bytes already read of the current fragment. */
  #done = 0;

  constructor(realSize: number, { numbers, mapIn }: SparseMap) {
    this.realSize = realSize;
    this.#numbers = numbers;
    if (mapIn === 'content') this.#textMap = new TextMap();
  }

  /** Adds offsets and lengths from a further map block. */
  extend(numbers: readonly number[]): void {
    for (const number of numbers) checked(this.#numbers).push(number);
  }

  /** Reads the next bytes that the archive stores for this file. */
  data(bytes: Buffer, sink: TarSink): void {
    let rest = bytes;
    if (this.#textMap) {
      rest = bytes.subarray(this.#textMap.take(bytes));
      if (!this.#textMap.numbers) return;
      this.#numbers.push(...this.#textMap.numbers);
      this.#textMap = undefined;
    }
    while (rest.length > 0) rest = rest.subarray(this.#piece(rest, sink));
  }

  /** Ends the file. Throws if the archive had less content than the map describes. */
  end(sink: TarSink): void {
    if (this.#textMap) throw invalidArchiveError('sparse file without its map');
    const fragments = this.#map();
    while (fragments[this.#index]?.length === 0) this.#index += 1;
    if (this.#index < fragments.length)
      throw invalidArchiveError('sparse file with less content than its map says');
    this.#hole(this.realSize, sink);
  }

  /** Passes the part of `bytes` that belongs to the current fragment to the sink. Returns its length. */
  #piece(bytes: Buffer, sink: TarSink): number {
    const fragments = this.#map();
    while (fragments[this.#index]?.length === 0) this.#index += 1;
    const fragment = fragments[this.#index];
    if (!fragment) throw invalidArchiveError('sparse file with more content than its map says');
    this.#hole(fragment.offset, sink);
    const length = Math.min(bytes.length, fragment.length - this.#done);
    sink.data(bytes.subarray(0, length));
    this.#at += length;
    this.#done += length;
    if (this.#done === fragment.length) {
      this.#index += 1;
      this.#done = 0;
    }
    return length;
  }

  /** Reports a hole up to the offset `until`, unless the current fragment has started. */
  #hole(until: number, sink: TarSink): void {
    if (this.#done > 0 || until <= this.#at) return;
    sink.hole(until - this.#at);
    this.#at = until;
  }

  #map(): readonly Fragment[] {
    this.#fragments ??= fragmentsOf(this.#numbers, this.realSize);
    return this.#fragments;
  }
}

/**
 * Reads the PAX 1.0 map that precedes the content: the number of pairs, then offsets and lengths, one decimal number
 * per line, padded to a whole block.
 */
class TextMap {
  /** Offsets and lengths; undefined until the map is complete. */
  numbers: number[] | undefined;
  readonly #read: number[] = [];
  #digits = '';
  #bytes = 0;

  /** Reads the map's part of `bytes` and returns its length. */
  take(bytes: Buffer): number {
    let at = 0;
    for (; at < bytes.length && !this.numbers; at++) this.#byte(bytes[at] as number);
    return at;
  }

  #byte(byte: number): void {
    this.#bytes += 1;
    if (!this.#isComplete) this.#character(String.fromCharCode(byte));
    if (this.#isComplete && this.#bytes % BLOCK_BYTES === 0) this.numbers = this.#read.slice(1);
  }

  get #isComplete(): boolean {
    const [pairs] = this.#read;
    return pairs !== undefined && this.#read.length === 1 + 2 * pairs;
  }

  #character(character: string): void {
    if (character !== '\n') {
      this.#digits += character;
      if (this.#digits.length > DIGITS_MAX) throw invalidArchiveError('malformed map of a sparse file');
      return;
    }
    const number = numberOf(this.#digits);
    if (this.#read.length === 0 && number > FRAGMENTS_MAX) throw tooMany();
    this.#read.push(number);
    this.#digits = '';
  }
}

/** Reads pairs of offset and length. An empty pair ends the list. */
function pairsAt(block: Buffer, at: number, count: number): number[] {
  const numbers: number[] = [];
  for (let index = 0; index < count; index++) {
    const from = at + index * PAIR;
    if (block[from] === 0) break;
    numbers.push(numberAt(block, from, 12, 'offset'), numberAt(block, from + 12, 12, 'size'));
  }
  return numbers;
}

/** Converts offsets and lengths to fragments. Throws if they overlap, are out of order or exceed the file. */
function fragmentsOf(numbers: readonly number[], realSize: number): Fragment[] {
  if (numbers.length % 2 !== 0) throw invalidArchiveError('malformed map of a sparse file');
  const fragments: Fragment[] = [];
  let end = 0;
  for (let at = 0; at < numbers.length; at += 2) {
    const [offset = 0, length = 0] = numbers.slice(at, at + 2);
    if (offset < end || offset + length > realSize)
      throw invalidArchiveError('sparse file with parts that overlap');
    end = offset + length;
    fragments.push({ offset, length });
  }
  return fragments;
}

function takeNumber(into: number[], text: string): void {
  checked(into).push(numberOf(text));
}

function checked(numbers: number[]): number[] {
  if (numbers.length >= 2 * FRAGMENTS_MAX) throw tooMany();
  return numbers;
}

function numberOf(text: string): number {
  const value = /^\d+$/.test(text) ? Number(text) : Number.NaN;
  if (!Number.isSafeInteger(value)) throw invalidArchiveError('malformed map of a sparse file');
  return value;
}

function tooMany(): ShoalError {
  return invalidArchiveError(`sparse file of more than ${FRAGMENTS_MAX} parts`);
}
