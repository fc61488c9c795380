import { createHmac, timingSafeEqual } from 'node:crypto';
import type { TsigKey } from './key.ts';
import {
  CLASS,
  lastRecordOffset,
  nameBytes,
  Reader,
  recordBytes,
  SECTION,
  TYPE,
  uint,
  withLength,
  withSection,
} from './wire.ts';

/* Signatures of DNS messages (RFC 8945, section 4). */

/** By how much the two clocks may differ; the recommended value. */
export const FUDGE_SECONDS = 300;
const TIME_BYTES = 6;

export interface Signature {
  readonly isValid: boolean;
  /** Why the server has refused the request's signature; 0 if it has not. */
  readonly error: number;
  readonly serverSeconds: number;
}

export function sign(message: Buffer, key: TsigKey, nowSeconds: number): { bytes: Buffer; mac: Buffer } {
  const times = Buffer.concat([uint(nowSeconds, TIME_BYTES), uint(FUDGE_SECONDS, 2)]);
  const noError = Buffer.alloc(4);
  const mac = macOf(key, [message], [times, noError]);
  const data = Buffer.concat([
    nameBytes(key.algorithm),
    times,
    withLength(mac),
    message.subarray(0, 2),
    noError,
  ]);
  return {
    bytes: withSection(message, SECTION.additional, [recordBytes(key.name, TYPE.TSIG, CLASS.ANY, 0, data)]),
    mac,
  };
}

/** Checks the signature of the response to a request; undefined if it has none. Throws if the response is malformed. */
export function signatureOf(response: Buffer, key: TsigKey, requestMac: Buffer): Signature | undefined {
  const start = lastRecordOffset(response);
  if (start === undefined) return undefined;
  const reader = new Reader(response, start);
  // Type, class, TTL and the length of the data.
  if (reader.skipName().take(10).readUInt16BE() !== TYPE.TSIG) return undefined;
  const times = reader.skipName().take(TIME_BYTES + 2);
  const mac = reader.take(reader.uint(2));
  const signed = Buffer.concat([reader.take(2), response.subarray(2, start)]);
  signed.writeUInt16BE(signed.readUInt16BE(SECTION.additional) - 1, SECTION.additional);
  const error = reader.uint(2);
  const other = reader.take(reader.uint(2));
  const expected = macOf(key, [withLength(requestMac), signed], [times, uint(error, 2), withLength(other)]);
  return {
    isValid: mac.length === expected.length && timingSafeEqual(mac, expected),
    error,
    // A refusal of the request's time repeats that time, and has the server's own as other data.
    serverSeconds: (other.length === TIME_BYTES ? other : times).readUIntBE(0, TIME_BYTES),
  };
}

function macOf(
  { name, algorithm, secret }: TsigKey,
  messages: readonly Buffer[],
  fields: readonly Buffer[],
): Buffer {
  const keyFields = [nameBytes(name), uint(CLASS.ANY, 2), uint(0, 4), nameBytes(algorithm)];
  return createHmac(algorithm.replace('hmac-', ''), secret)
    .update(Buffer.concat([...messages, ...keyFields, ...fields]))
    .digest();
}
