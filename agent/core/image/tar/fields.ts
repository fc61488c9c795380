import { invalid, type ShoalError } from '#proto/base/errors.ts';

/** Block size of tar archives in bytes. A header takes one block; content is padded to whole blocks. */
export const BLOCK_BYTES = 512;

/** Reads a numeric header field: octal text, or GNU's big-endian binary format if the highest bit is set. */
export function numberAt(
  block: Buffer,
  at: number,
  length: number,
  what: string,
  mayBeNegative = false,
): number {
  const first = block[at] as number;
  const value = first & 0x80 ? binaryAt(block, at, length) : octalAt(block, at, length);
  if (!Number.isSafeInteger(value) || (value < 0 && !mayBeNegative))
    throw invalidArchiveError(`${what} is out of range`);
  return value;
}

function binaryAt(block: Buffer, at: number, length: number): number {
  const isNegative = ((block[at] as number) & 0x40) !== 0;
  let value = BigInt((block[at] as number) & 0x7f) - (isNegative ? 128n : 0n);
  for (let i = at + 1; i < at + length; i++) value = (value << 8n) | BigInt(block[i] as number);
  return Number(value);
}

/** Reads an octal number; NaN if the field contains anything else. */
export function octalAt(block: Buffer, at: number, length: number): number {
  const text = textAt(block, at, length).trim();
  if (text === '') return 0;
  return /^-?[0-7]+$/.test(text) ? Number.parseInt(text, 8) : Number.NaN;
}

/** Reads a header field up to its first zero byte, in latin1 form. */
export function textAt(block: Buffer, at: number, length: number): string {
  return textBeforeZero(block.subarray(at, at + length));
}

export function textBeforeZero(bytes: Buffer): string {
  const end = bytes.indexOf(0);
  return bytes.toString('latin1', 0, end < 0 ? bytes.length : end);
}

/** Returns the error for an invalid archive. */
export function invalidArchiveError(what: string): ShoalError {
  return invalid(`archive/tar: ${what}`);
}
