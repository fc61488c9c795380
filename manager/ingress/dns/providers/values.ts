import { formatAddress, parseAddress6 } from '#proto/base/ip.ts';
import { RECORD_TYPES, type RecordChange, type RecordSet, type RecordType } from './provider.ts';

/* Converts between the values of `RecordSet` and the notation of zone files (RFC 1035, section 5.1), which the APIs use. */

export interface FoundRecord {
  readonly type: string;
  readonly ttlSeconds: number;
  readonly value: string;
}

const QUOTED = /"((?:[^"\\]|\\.)*)"/g;

export function plainName(name: string): string {
  return name.toLowerCase().replace(/\.$/, '');
}

export function plainValue(type: string, written: string): string {
  if (type === 'TXT') return unquoted(written);
  const address = parseAddress6(written);
  return address === undefined ? plainName(written) : formatAddress(address);
}

/** Cloudflare returns old records without quotes. */
function unquoted(written: string): string {
  if (!written.startsWith('"')) return written;
  const text = [...written.matchAll(QUOTED)].map(([, inner]) => inner).join('');
  return text.replace(/\\(\d{3}|.)/g, (_, code: string) =>
    code.length === 1 ? code : String.fromCharCode(Number(code)),
  );
}

export function writtenValue(type: RecordType, value: string): string {
  if (type !== 'TXT') return value;
  return textParts(value)
    .map((part) => `"${part.replace(/["\\]/g, '\\$&')}"`)
    .join(' ');
}

/** Splits an ASCII text into the strings of a TXT record, which have at most 255 bytes. */
export function textParts(text: string): string[] {
  return text.match(/.{1,255}/gs) ?? [''];
}

/** Groups the records of one name, and leaves out those of other types than RECORD_TYPES. */
export function setsOf(records: readonly FoundRecord[]): RecordSet[] {
  return RECORD_TYPES.flatMap((type) => {
    const own = records.filter((record) => record.type === type);
    const values = [...new Set(own.map(({ value }) => value))].sort();
    return own.length === 0
      ? []
      : { type, ttlSeconds: Math.max(...own.map(({ ttlSeconds }) => ttlSeconds)), values };
  });
}

/** Returns what a change has left to do, given the name's records. The APIs refuse to add a value twice. */
export function workFor<Found extends FoundRecord>(
  { type, add, remove, ttlSeconds }: RecordChange,
  records: readonly Found[],
): { missing: string[]; unwanted: Found[]; withOtherTtl: Found[] } {
  const own = records.filter((record) => record.type === type);
  return {
    missing: [...new Set(add)].filter((value) => !own.some((record) => record.value === value)),
    unwanted: own.filter(({ value }) => remove.includes(value)),
    withOtherTtl: own.filter((record) => !remove.includes(record.value) && record.ttlSeconds !== ttlSeconds),
  };
}
