import { createCipheriv, createDecipheriv, createSecretKey, hkdfSync, type KeyObject } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { assert } from '#proto/base/assert.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { KeyRing } from './keys.ts';
import { releaseBuffer } from './release-buffer.ts';

/*
 * Format of log segments and snapshots: a header block, then records, each with a checksum and encrypted.
 *
 * Each file has a random salt, and a key derived from it and the data key (HKDF). So the sequence number of a record
 * can serve as its nonce: it is unique within the file. The checksum includes the salt too, so that records left from
 * an earlier use of a recycled file are not valid.
 *
 *   header   0 magic 8 | 8 format u32 | 12 key id u32 | 16 number u48 | 24 first sequence u48 | 32 salt 16 | 48 crc u32
 *   record   0 magic u32 | 4 length u32 | 8 sequence u48, flags u16 | 16 group u48, 0 u16 | 24 crc u32 | 28 0 u32
 *            | 32 tag 16 | 48 ciphertext, up to a multiple of 8
 */

/** Every write starts at a multiple of this size, so that it never modifies a block that is already durable. */
export const BLOCK_BYTES = 4096;
/** Size of the header of a record. */
export const RECORD_HEADER_BYTES = 48;

/** Start of the error message for a record that was encrypted with another key. */
export const WRONG_KEY = 'the Raft state was not encrypted with the key in keys.json';

const FORMAT = 1;
const SALT_BYTES = 16;
const HEADER_BYTES = 52;
const RECORD_MAGIC = 0x6c6f6873;
const RECORD_ALIGN_BYTES = 8;

export interface FileHeader {
  /** Number of a log segment, or index of a snapshot. */
  readonly number: number;
  /** The sequence number of its first record. */
  readonly firstSequence: number;
  readonly keyId: number;
  readonly salt: Uint8Array;
}

/** Type of a file: its magic bytes, and its name in error messages. */
export interface FileKind {
  readonly magic: string;
  readonly name: string;
}

/** Position and labels of a valid record whose content is still encrypted. */
export interface EncryptedRecord {
  readonly sequence: number;
  /** Sequence number of the first record of the same write. */
  readonly group: number;
  readonly last: boolean;
  /** Offsets of its first byte and of the byte after its last. */
  readonly at: number;
  readonly end: number;
}

export interface RecordLabel {
  readonly sequence: number;
  readonly group: number;
  /** The last record of its write. */
  readonly last: boolean;
}

/** Returns the header block of a new file. */
export function encodeHeader(kind: FileKind, header: FileHeader): Buffer {
  const block = Buffer.alloc(BLOCK_BYTES);
  block.write(kind.magic, 0, 8, 'latin1');
  block.writeUInt32LE(FORMAT, 8);
  block.writeUInt32LE(header.keyId, 12);
  block.writeUIntLE(header.number, 16, 6);
  block.writeUIntLE(header.firstSequence, 24, 6);
  block.set(header.salt, 32);
  block.writeUInt32LE(crc32(block.subarray(0, 48)), 48);
  return block;
}

/**
 * Reads the header of a file. Throws FAILED_PRECONDITION, naming `path`, if the format is newer, the magic bytes differ
 * or the checksum fails.
 */
export function decodeHeader(kind: FileKind, path: string, bytes: Buffer): FileHeader {
  if (bytes.length < HEADER_BYTES || bytes.toString('latin1', 0, 8) !== kind.magic) {
    throw damagedStateError(`${kind.name} ${path} has an invalid header`);
  }
  const format = bytes.readUInt32LE(8);
  if (format > FORMAT) {
    const message = `${kind.name} ${path} has format ${format}, and this Shoal reads up to ${FORMAT}: run the version that wrote it`;
    throw new ShoalError('FAILED_PRECONDITION', message);
  }
  if (crc32(bytes.subarray(0, 48)) !== bytes.readUInt32LE(48)) {
    throw damagedStateError(`the header of ${kind.name} ${path} is damaged`);
  }
  return {
    number: bytes.readUIntLE(16, 6),
    firstSequence: bytes.readUIntLE(24, 6),
    keyId: bytes.readUInt32LE(12),
    salt: Uint8Array.from(bytes.subarray(32, 32 + SALT_BYTES)),
  };
}

/** Error for damaged state: says that nothing was changed and how to recover. */
export function damagedStateError(what: string): ShoalError {
  return new ShoalError(
    'FAILED_PRECONDITION',
    `${what}. Nothing was changed. While the other managers have a quorum, run docker node demote and then docker node ` +
      'promote on one of them for this node, which then receives their state. If this is the only manager, restore a ' +
      'backup of the swarm. Do not restore an older copy of the state directory while other managers run',
  );
}

/** A random salt for a new file. */
export function newSalt(random: { bytes(count: number): Uint8Array }): Uint8Array {
  return random.bytes(SALT_BYTES);
}

export function alignUp(bytes: number, unit: number): number {
  return Math.ceil(bytes / unit) * unit;
}

/** Encrypts and decrypts the records of one file. */
export class RecordCipher {
  readonly #key: KeyObject;
  readonly #seed: number;
  readonly #nonce = Buffer.alloc(12);

  constructor(kind: FileKind, header: FileHeader, keys: KeyRing) {
    const secret = keys.find(header.keyId).secret;
    const key = hkdfSync('sha256', secret, header.salt, `shoal ${kind.magic}`, 32);
    this.#key = createSecretKey(new Uint8Array(key));
    this.#seed = crc32(header.salt);
  }

  /** Size of a record with this much content. */
  static sizeOf(contentBytes: number): number {
    return alignUp(RECORD_HEADER_BYTES + contentBytes, RECORD_ALIGN_BYTES);
  }

  /** Size of the content according to the record's header, which is not verified yet. */
  static lengthIn(header: Buffer): number {
    return header.readUInt32LE(4);
  }

  /** Writes a record at `at` and returns the offset after it. A sequence number must not be used twice in a file. */
  seal(into: Buffer, at: number, label: RecordLabel, content: Uint8Array): number {
    const end = at + RecordCipher.sizeOf(content.length);
    into.writeUInt32LE(RECORD_MAGIC, at);
    into.writeUInt32LE(content.length, at + 4);
    into.writeUIntLE(label.sequence, at + 8, 6);
    into.writeUInt16LE(label.last ? 1 : 0, at + 14);
    into.writeUIntLE(label.group, at + 16, 6);
    into.writeUInt16LE(0, at + 22);
    into.writeUInt32LE(0, at + 28);
    const cipher = createCipheriv('aes-256-gcm', this.#key, this.#nonceOf(label.sequence));
    cipher.setAAD(into.subarray(at, at + 24));
    const encrypted = cipher.update(content);
    into.set(encrypted, at + RECORD_HEADER_BYTES);
    releaseBuffer(encrypted);
    cipher.final();
    into.set(cipher.getAuthTag(), at + 32);
    into.fill(0, at + RECORD_HEADER_BYTES + content.length, end);
    into.writeUInt32LE(this.#checksum(into, at, content.length), at + 24);
    return end;
  }

  /**
   * Reads the sequence number of a record that may be incomplete or damaged. Returns undefined if no record starts at
   * `at`.
   */
  peek(bytes: Buffer, at: number): Pick<EncryptedRecord, 'sequence'> | undefined {
    if (at + RECORD_HEADER_BYTES > bytes.length || bytes.readUInt32LE(at) !== RECORD_MAGIC) return undefined;
    return { sequence: bytes.readUIntLE(at + 8, 6) };
  }

  /** Returns the record at `at`, or undefined if no complete, undamaged record of this file starts there. */
  find(bytes: Buffer, at: number): EncryptedRecord | undefined {
    if (at + RECORD_HEADER_BYTES > bytes.length || bytes.readUInt32LE(at) !== RECORD_MAGIC) return undefined;
    const length = bytes.readUInt32LE(at + 4);
    if (at + RECORD_HEADER_BYTES + length > bytes.length) return undefined;
    if (this.#checksum(bytes, at, length) !== bytes.readUInt32LE(at + 24)) return undefined;
    return {
      sequence: bytes.readUIntLE(at + 8, 6),
      group: bytes.readUIntLE(at + 16, 6),
      last: bytes.readUInt16LE(at + 14) === 1,
      at,
      end: at + RecordCipher.sizeOf(length),
    };
  }

  /** Decrypts the content of a record. Throws if it was encrypted with another key. */
  open(bytes: Buffer, record: EncryptedRecord): Buffer {
    const { at } = record;
    const from = at + RECORD_HEADER_BYTES;
    const decipher = createDecipheriv('aes-256-gcm', this.#key, this.#nonceOf(record.sequence));
    decipher.setAAD(bytes.subarray(at, at + 24));
    decipher.setAuthTag(bytes.subarray(at + 32, at + RECORD_HEADER_BYTES));
    const content = decipher.update(bytes.subarray(from, from + bytes.readUInt32LE(at + 4)));
    try {
      decipher.final();
    } catch {
      throw new ShoalError('FAILED_PRECONDITION', `${WRONG_KEY}: restore the key file that belongs to it`, {
        subcode: 'wrong-key',
      });
    }
    return content;
  }

  #checksum(bytes: Buffer, at: number, length: number): number {
    const header = crc32(bytes.subarray(at, at + 24), this.#seed);
    return crc32(bytes.subarray(at + 28, at + RECORD_HEADER_BYTES + length), header);
  }

  #nonceOf(sequence: number): Buffer {
    assert(sequence < 2 ** 48, 'a sequence number fits a nonce');
    this.#nonce.writeUIntLE(sequence, 0, 6);
    return this.#nonce;
  }
}
