import { setImmediate } from 'node:timers/promises';
import { ShoalError } from '#proto/base/errors.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { SnapshotRecord, SnapshotRecordKeptPart } from '#proto/gen/shoal.ts';
import { decode, type EncodableMessage, encode } from '#proto/rpc/codec.ts';
import { type Need, newestNeed, SHOAL_VERSION } from '#proto/types/version.ts';
import { copyPart, refuseNewer } from './log-entry.ts';
import { NO_PARTS, type PendingParts } from './parts.ts';
import { needsOfRows } from './releases.ts';
import { ROW_CONVERTERS, type RowOf, TABLES } from './schema.ts';
import { Tables } from './tables.ts';

/*
 * A snapshot is a stream of records: a header, all rows, the pending parts of a large transaction, and a trailer with
 * the number of rows and parts. Each record is a protobuf SnapshotRecord after its length (4 bytes, big-endian). Chunks
 * of the stream can end anywhere.
 */

/** Format 1 has one record for each task, format 2 has pages of tasks. */
const FORMAT = 2;
const OLDEST_FORMAT = 1;
/**
 * Used if the snapshot has pending transaction parts. Versions of Shoal that do not know parts refuse this format
 * instead of losing them.
 */
const FORMAT_WITH_PARTS = 3;
/** Used if older releases cannot read all rows. The header names the oldest release that can. */
const FORMAT_WITH_RELEASE = 4;
/** Format 5 is read but never written. Early versions wrote it for snapshots with attachments, without naming a release. */
const NEWEST_FORMAT = 5;
const LENGTH_BYTES = 4;
/**
 * Bytes written or read before yielding to the event loop: a few milliseconds of work. Smaller slices would prolong the
 * snapshot on a busy manager; until it ends, the store keeps before-images and the log cannot be truncated.
 */
const SLICE_BYTES = 128 * 1024;
/** Records written or read before yielding to the event loop. */
const SLICE_RECORDS = 256;
/**
 * Limit on one record. A row is built from a few changes, each of which fits in a log entry, so no valid row is this large.
 */
const RECORD_BYTES_MAX = 16 * 1024 * 1024;

/** The state that a snapshot stores. */
export interface SnapshotContent {
  readonly tables: Tables;
  readonly version: number;
  readonly parts: PendingParts;
}

/** Writes the state as chunks of a snapshot. Do not change the tables until the last chunk was read. */
export async function* writeSnapshot(
  tables: Tables,
  version: number,
  parts: PendingParts = NO_PARTS,
): AsyncGenerator<Uint8Array> {
  const need = await needOfRows(tables);
  let slice: Uint8Array[] = [];
  let sliceBytes = 0;
  for (const record of recordsOf({ tables, version, parts }, need?.release)) {
    const bytes = encode('SnapshotRecord', record);
    slice.push(lengthOf(bytes), bytes);
    sliceBytes += LENGTH_BYTES + bytes.length;
    if (sliceBytes < SLICE_BYTES && slice.length < 2 * SLICE_RECORDS) continue;
    yield Buffer.concat(slice);
    slice = [];
    sliceBytes = 0;
    await yieldToEventLoop();
  }
  yield Buffer.concat(slice);
}

function* recordsOf(
  { tables, version, parts }: SnapshotContent,
  needs: string | undefined,
): Generator<EncodableMessage<SnapshotRecord>> {
  let rows = 0;
  const format = parts.parts.length > 0 ? FORMAT_WITH_PARTS : FORMAT;
  yield {
    header: needs === undefined ? { format, version } : { format: FORMAT_WITH_RELEASE, version, needs },
  };
  for (const table of TABLES) {
    if (table === 'task') continue;
    for (const row of tables.all(table)) {
      rows++;
      yield { [table]: ROW_CONVERTERS[table].toWire(row) };
    }
  }
  for (const taskPage of tables.tasks.pages()) {
    rows += taskPage.slots.length / Float64Array.BYTES_PER_ELEMENT;
    yield { taskPage };
  }
  for (const part of parts.parts) {
    rows++;
    yield { keptPart: { term: parts.term, part } };
  }
  yield { trailer: { rows } };
}

/** Returns the newest feature that the rows use, with the release that it needs; undefined if all releases can read them. */
async function needOfRows(tables: Tables): Promise<Need | undefined> {
  let newest: Need | undefined;
  let checked = 0;
  for (const need of needsOfRows(tables)) {
    newest = newestNeed([newest, need]);
    checked++;
    if (checked % SLICE_RECORDS === 0) await yieldToEventLoop();
  }
  return newest;
}

function lengthOf(bytes: Uint8Array): Uint8Array {
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32BE(bytes.length);
  return length;
}

/** Reads a snapshot. Throws INTERNAL if it is damaged or incomplete, or if `release` cannot read it. */
export async function readSnapshot(
  chunks: AsyncIterable<Uint8Array>,
  release = SHOAL_VERSION,
): Promise<SnapshotContent> {
  const reader = new SnapshotReader(release);
  let sliceBytes = 0;
  let sliceRecords = 0;
  for await (const bytes of splitRecords(chunks)) {
    reader.read(decode('SnapshotRecord', bytes));
    sliceBytes += bytes.length;
    sliceRecords += 1;
    if (sliceBytes < SLICE_BYTES && sliceRecords < SLICE_RECORDS) continue;
    sliceBytes = 0;
    sliceRecords = 0;
    await setImmediate();
  }
  const finishing = reader.finish();
  for (let step = finishing.next(); ; step = finishing.next()) {
    if (step.done) return step.value;
    await setImmediate();
  }
}

async function* splitRecords(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of chunks) {
    rest = Buffer.concat([rest, chunk]);
    let offset = 0;
    for (let end = endOfRecord(rest, offset); end <= rest.length; end = endOfRecord(rest, offset)) {
      yield rest.subarray(offset + LENGTH_BYTES, end);
      offset = end;
    }
    rest = rest.subarray(offset);
  }
  if (rest.length > 0) throw broken('it ends in the middle of a record');
}

/** Returns Infinity if the length of the record has not arrived completely. */
function endOfRecord(bytes: Buffer, offset: number): number {
  if (bytes.length < offset + LENGTH_BYTES) return Number.POSITIVE_INFINITY;
  const length = bytes.readUInt32BE(offset);
  if (length > RECORD_BYTES_MAX) throw broken(`it has a record of ${length} bytes`);
  return offset + LENGTH_BYTES + length;
}

class SnapshotReader {
  readonly #tables = new Tables();
  readonly #tasks = this.#tables.tasks.loader();
  #parts = NO_PARTS;
  #format = 0;
  #version: number | undefined;
  #rows = 0;
  #complete = false;
  readonly #release: string;

  constructor(release: string) {
    this.#release = release;
  }

  read(record: SnapshotRecord): void {
    if (this.#complete) throw broken('it goes on after its end');
    if (this.#version === undefined) this.#readHeader(record);
    else if (record.trailer) this.#readTrailer(record.trailer.rows);
    else if (record.taskPage) this.#rows += this.#tasks.load(record.taskPage);
    else if (record.keptPart) this.#readPart(record.keptPart);
    else this.#readRow(record);
  }

  /** Checks that the snapshot is complete and builds the task indexes, yielding between steps. */
  *finish(): Generator<void, SnapshotContent> {
    if (this.#version === undefined || !this.#complete) throw broken('it has no end');
    if (this.#format > 1) yield* this.#tasks.finish();
    return { tables: this.#tables, version: this.#version, parts: this.#parts };
  }

  #readHeader({ header }: SnapshotRecord): void {
    if (!header) throw broken('it has no header');
    refuseNewer('snapshot', header.needs, this.#release);
    if (header.format < OLDEST_FORMAT || header.format > NEWEST_FORMAT)
      throw broken(
        `it has format ${header.format}, and this version of Shoal reads formats ${OLDEST_FORMAT} to ${NEWEST_FORMAT}`,
      );
    this.#format = header.format;
    this.#version = header.version;
  }

  #readRow(record: SnapshotRecord): void {
    const table = TABLES.find((each) => record[each]);
    if (table === undefined) throw broken('it has a record of no kind that this version of Shoal knows');
    this.#tables.put(table, ROW_CONVERTERS[table].fromWire(record[table]) as RowOf<typeof table>);
    this.#rows++;
  }

  #readPart({ term, part }: SnapshotRecordKeptPart): void {
    if (!part) throw broken('it has a part of a transaction without the part');
    this.#parts = { term, parts: [...this.#parts.parts, copyPart(part)] };
    this.#rows++;
  }

  #readTrailer(rows: number): void {
    if (rows !== this.#rows) throw broken(`it should have ${rows} rows, and has ${this.#rows}`);
    this.#complete = true;
  }
}

function broken(what: string): ShoalError {
  return new ShoalError('INTERNAL', `snapshot of the store can't be read: ${what}`);
}
