/* Finds positions in an encoded DNS message (RFC 1035, 4.1). Records are not decoded, so unknown types survive. */

/** A resource record, except the EDNS record, whose TTL field has another meaning. */
interface RecordPlace {
  readonly section: 'answer' | 'authority' | 'additional';
  readonly type: number;
  readonly ttlAt: number;
  /** Position after the record. */
  readonly end: number;
}

export interface MessagePlaces {
  /** Position after the only question. */
  readonly questionEnd: number;
  readonly records: readonly RecordPlace[];
}

export const HEADER_BYTES = 12;
const SECTIONS = ['answer', 'authority', 'additional'] as const;
const POINTER = 0xc0;
const OPT = 41;

/** Bytes of the shortest question and record: a name of one byte, then the fields of fixed size. */
const QUESTION_BYTES_MIN = 5;
const RECORD_BYTES_MIN = 11;

/**
 * Whether a message is long enough for the numbers of questions and records in its header. Check this before decoding
 * it: the decoder reserves memory for these numbers, up to 2 MB for a message of 12 bytes.
 */
export function hasRoomForCounts(message: Buffer): boolean {
  if (message.length < HEADER_BYTES) return false;
  const recordCount = [6, 8, 10].reduce((sum, at) => sum + message.readUInt16BE(at), 0);
  const bytes = message.readUInt16BE(4) * QUESTION_BYTES_MIN + recordCount * RECORD_BYTES_MIN;
  return HEADER_BYTES + bytes <= message.length;
}

/** Returns the position after the only question; undefined if there is not exactly one, or it is incomplete. */
export function questionEnd(message: Buffer): number | undefined {
  if (message.length < HEADER_BYTES || message.readUInt16BE(4) !== 1) return undefined;
  const end = (nameEnd(message, HEADER_BYTES) ?? message.length) + 4;
  return end > message.length ? undefined : end;
}

/** Returns the positions in a message with one question; undefined if the message is malformed. */
export function placesIn(message: Buffer): MessagePlaces | undefined {
  const first = questionEnd(message);
  if (first === undefined) return undefined;
  const records: RecordPlace[] = [];
  let at = first;
  for (const [i, section] of SECTIONS.entries()) {
    for (let left = message.readUInt16BE(6 + 2 * i); left > 0; left--) {
      // After the name: type, class (2 bytes each), TTL (4), length of the data (2).
      const fields = nameEnd(message, at);
      if (fields === undefined || fields + 10 > message.length) return undefined;
      at = fields + 10 + message.readUInt16BE(fields + 8);
      if (at > message.length) return undefined;
      const type = message.readUInt16BE(fields);
      if (type !== OPT) records.push({ section, type, ttlAt: fields + 4, end: at });
    }
  }
  return { questionEnd: first, records };
}

function nameEnd(message: Buffer, start: number): number | undefined {
  for (let at = start; ;) {
    const length = message[at];
    if (length === undefined) return undefined;
    if (length >= POINTER) return at + 2;
    if (length === 0) return at + 1;
    at += 1 + length;
  }
}
