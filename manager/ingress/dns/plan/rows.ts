import type { DnsName } from '#proto/types/dns.ts';
import type { Stored } from '#proto/types/objects.ts';
import { without } from '../../../orchestrator/dns/addresses.ts';
import { expiryOf } from '../../../orchestrator/dns/waits.ts';
import { withoutStoredFields } from '../../../store/unstored.ts';
import type { StoreView } from '../../../store/view.ts';

/* The row of a name before, during and after a change. */

export type NameRow = Omit<DnsName, keyof Stored>;
export type Records = Pick<DnsName, 'addresses' | 'ttlSeconds'>;

const ERROR_CHARS_MAX = 600;

export function emptyRow(id: string): NameRow {
  return { id, state: 'unknown', addresses: [], ttlSeconds: 0, unconfirmed: [], cached: [], foreign: [] };
}

export function rowOf({ dnsNames }: StoreView, name: string): NameRow {
  const stored = dnsNames.get(name);
  return stored ? withoutStoredFields(stored) : emptyRow(name);
}

/** Returns the row of a name that may have these records, too. */
export function changing(
  { inputs: _, loss: _loss, ...row }: NameRow,
  { addresses, ttlSeconds }: Records,
): NameRow {
  return {
    ...row,
    state: 'managed',
    addresses: [...row.addresses, ...without(addresses, row.addresses)],
    ttlSeconds: Math.max(row.ttlSeconds, ttlSeconds),
  };
}

/** Returns the row of a name that has exactly these records of Shoal now. */
export function settled(
  { failure: _, ...row }: NameRow,
  records: Records,
  inputs: string,
  nowMs: number,
): NameRow {
  const { ttlSeconds, addresses } = row;
  // A new address may have had the earlier TTL for a moment, too.
  const outdated = records.ttlSeconds < ttlSeconds ? addresses : without(addresses, records.addresses);
  const all = [...row.cached, ...outdated.map((address) => ({ address, sinceMs: nowMs, ttlSeconds }))];
  const live = all.filter((each) => expiryOf(each) > nowMs).sort((a, b) => expiryOf(a) - expiryOf(b));
  const latest = new Map(live.map((each) => [`${each.address} ${each.ttlSeconds}`, each]));
  return { ...row, ...records, inputs, unconfirmed: [], cached: [...latest.values()] };
}

/** Returns the row of a name that has only the addresses `present` after its changes, and should have `wanted`. */
export function partlySettled(
  row: NameRow,
  present: readonly string[],
  wanted: Records,
  nowMs: number,
): NameRow {
  const unconfirmed = without(wanted.addresses, present);
  const records = { addresses: [...present, ...unconfirmed], ttlSeconds: row.ttlSeconds };
  const { failure } = row;
  return { ...changing(settled(row, records, '', nowMs), wanted), unconfirmed, ...(failure && { failure }) };
}

export function failed(row: NameRow, error: string, nowMs: number): NameRow {
  return {
    ...row,
    failure: { sinceMs: row.failure?.sinceMs ?? nowMs, error: error.slice(0, ERROR_CHARS_MAX) },
  };
}
