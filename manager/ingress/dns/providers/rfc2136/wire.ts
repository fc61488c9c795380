import packet from 'dns-packet';

/* What dns-packet lacks for updates and signatures: the class NONE, records without data, and the positions of records. */

export const TYPE = { A: 1, CNAME: 5, TXT: 16, AAAA: 28, TSIG: 250, ANY: 255 } as const;
export const CLASS = { IN: 1, NONE: 254, ANY: 255 } as const;
/** The offsets of the header's counts of records (RFC 1035, section 4.1.1, with the names of RFC 2136). */
export const SECTION = { zone: 4, prerequisite: 6, update: 8, additional: 10 } as const;
const HEADER_BYTES = 12;

/** The package exports this, but its type declarations do not. */
const { name: names } = packet as unknown as {
  name: { encode(name: string): Buffer; decode: { (bytes: Buffer, offset: number): string; bytes: number } };
};

export function nameBytes(name: string): Buffer {
  return names.encode(name);
}

export function uint(value: number, bytes: number): Buffer {
  const buffer = Buffer.alloc(bytes);
  buffer.writeUIntBE(value, 0, bytes);
  return buffer;
}

export function withLength(data: Buffer, lengthBytes = 2): Buffer {
  return Buffer.concat([uint(data.length, lengthBytes), data]);
}

export function recordBytes(
  name: string,
  type: number,
  klass: number,
  ttl = 0,
  data: Buffer = Buffer.alloc(0),
): Buffer {
  return Buffer.concat([nameBytes(name), uint(type, 2), uint(klass, 2), uint(ttl, 4), withLength(data)]);
}

/** Returns the message with records for a section. That section and all later ones must be empty. */
export function withSection(message: Buffer, section: number, records: readonly Buffer[]): Buffer {
  const longer = Buffer.concat([message, ...records]);
  longer.writeUInt16BE(records.length, section);
  return longer;
}

/** Reads fields one after another, and throws at the end of the bytes. */
export class Reader {
  readonly #bytes: Buffer;
  offset: number;

  constructor(bytes: Buffer, offset: number) {
    this.#bytes = bytes;
    this.offset = offset;
  }

  take(count: number): Buffer {
    this.offset += count;
    if (this.offset > this.#bytes.length) throw new Error('the message ends early');
    return this.#bytes.subarray(this.offset - count, this.offset);
  }

  uint(bytes: number): number {
    return this.take(bytes).readUIntBE(0, bytes);
  }

  skipName(): this {
    names.decode(this.#bytes, this.offset);
    this.offset += names.decode.bytes;
    return this;
  }
}

/** Returns the offset of the last additional record; undefined if there is none. */
export function lastRecordOffset(message: Buffer): number | undefined {
  const count = (section: number): number => message.readUInt16BE(section);
  if (count(SECTION.additional) === 0) return undefined;
  const reader = new Reader(message, HEADER_BYTES);
  for (let left = count(SECTION.zone); left > 0; left--) reader.skipName().take(4);
  for (
    let left = count(SECTION.prerequisite) + count(SECTION.update) + count(SECTION.additional);
    left > 1;
    left--
  ) {
    reader.skipName().take(8);
    reader.take(reader.uint(2));
  }
  return reader.offset;
}
