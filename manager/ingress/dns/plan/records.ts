import { isIpv6 } from '#proto/base/ip.ts';
import type { DnsName } from '#proto/types/dns.ts';
import { targetOf, without } from '../../../orchestrator/dns/addresses.ts';
import type { RecordChange, RecordSet, Zone } from '../providers/provider.ts';
import { lossText, type ServingWildcard } from '../wildcards.ts';
import type { NameRow, Records } from './rows.ts';

/* Decides whose the records of a name are, and how they change. */

/** What the provider has for a name. */
export interface Found {
  readonly zone: Zone | undefined;
  readonly sets: readonly RecordSet[];
  readonly wildcard?: ServingWildcard;
  /** Where that wildcard leads, unless it is managed. */
  readonly inherited: readonly string[];
}

export interface Goal extends Records {
  /** The addresses of all nodes, also of those that are not listed. */
  readonly ofNodes: readonly string[];
  /** The managed wildcards above the name. */
  readonly wildcards: readonly string[];
  readonly isExpired: boolean;
}

export interface NamePlan extends Pick<DnsName, 'state' | 'foreign' | 'loss'> {
  /** Shoal's own records. */
  readonly before: Records;
  readonly after: Records;
  readonly changes: readonly RecordChange[];
}

const NO_RECORDS: Records = { addresses: [], ttlSeconds: 0 };
const TYPES = ['A', 'AAAA'] as const;

export function valuesOf(sets: readonly RecordSet[], types: readonly string[] = TYPES): string[] {
  return sets.filter(({ type }) => types.includes(type)).flatMap(({ values }) => values);
}

export function planName(row: NameRow, { zone, sets, wildcard, inherited }: Found, goal: Goal): NamePlan {
  if (zone === undefined) return untouched('outside');
  const [present, alias] = [valuesOf(sets), valuesOf(sets, ['CNAME'])];
  if (alias.length > 0) return untouched('alias', alias);
  if (wildcard?.isCertain && goal.wildcards.includes(wildcard.name)) return untouched('wildcard');
  // Only a confirmed plan hides a wildcard. Records that were deleted by hand do not return over one.
  const isConfirmed = row.state === 'managed' && row.inputs === undefined;
  if (wildcard && !isConfirmed)
    return { ...untouched('foreign', inherited), loss: lossText(row.id, wildcard) };
  if (row.state === 'managed') return planManaged(row, sets, goal);
  if (present.length > 0) return untouched('foreign', present);
  return planManaged(row, sets, goal);
}

function untouched(state: DnsName['state'], foreign: readonly string[] = []): NamePlan {
  return { state, foreign, before: NO_RECORDS, after: NO_RECORDS, changes: [] };
}

function planManaged(row: NameRow, sets: readonly RecordSet[], goal: Goal): NamePlan {
  const present = valuesOf(sets);
  const foreign = without(present, [...row.addresses, ...goal.ofNodes]);
  const own = without(present, foreign);
  if (isTakenAway(row, own, foreign)) return untouched('foreign', present);
  const after = {
    addresses: goal.isExpired ? [] : targetOf(own, goal.addresses),
    ttlSeconds: goal.ttlSeconds,
  };
  const ttlsOf = (addresses: readonly string[]): number[] =>
    sets
      .filter(({ values, isProxied }) => !isProxied && values.some((value) => addresses.includes(value)))
      .map(({ ttlSeconds }) => ttlSeconds);
  const changes = TYPES.flatMap((type) => {
    const [had, has] = [ofType(own, type), ofType(after.addresses, type)];
    const [add, remove] = [without(has, had), without(had, has)];
    const isSame = add.length + remove.length === 0 && ttlsOf(had).every((ttl) => ttl === goal.ttlSeconds);
    return isSame ? [] : { name: row.id, type, add, remove, ttlSeconds: goal.ttlSeconds };
  });
  const before = { addresses: own, ttlSeconds: Math.max(0, ...ttlsOf(own)) };
  // A records come first: only the AAAA records can all go, and then the name has its A records already.
  return { state: 'managed', foreign, before, after, changes };
}

/**
 * Returns the steps to try after the provider has refused a change: its removals, so that no visitor is sent to a dead node, and
 * then its additions, for which a full zone may have room again. `present` are Shoal's addresses now.
 */
export function stepsAfterRefusal(change: RecordChange, present: readonly string[]): RecordChange[] {
  const isSplit = change.add.length > 0 && change.remove.length > 0;
  if (!isSplit || !leavesAddress(change, present, [])) return [];
  return [
    { ...change, add: [] },
    { ...change, remove: [] },
  ];
}

/** Whether clients still get an address after a change that adds only `added`. Those with IPv6 can fall back to IPv4. */
export function leavesAddress(
  { type, remove }: RecordChange,
  present: readonly string[],
  added: readonly string[],
): boolean {
  const left = [...without(present, remove), ...added];
  return (type === 'A' ? ofType(left, type) : left).length > 0;
}

/** Whether the zone's owner, or another cluster, has replaced all of Shoal's records of one type. */
function isTakenAway({ addresses }: NameRow, own: readonly string[], foreign: readonly string[]): boolean {
  if (own.length === 0) return foreign.length > 0;
  return TYPES.some(
    (type) =>
      ofType(addresses, type).length > 0 &&
      ofType(own, type).length === 0 &&
      ofType(foreign, type).length > 0,
  );
}

function ofType(addresses: readonly string[], type: (typeof TYPES)[number]): string[] {
  return addresses.filter((address) => isIpv6(address) === (type === 'AAAA'));
}
