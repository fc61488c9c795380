import type { StoreView } from '../../store/view.ts';
import { managedWildcardsAbove } from './plan/names.ts';
import { type Found, valuesOf } from './plan/records.ts';
import { rowOf } from './plan/rows.ts';
import type { DnsProvider, Zone } from './providers/provider.ts';
import { wildcardServing } from './wildcards.ts';

const LEADING_TYPES = ['A', 'AAAA', 'CNAME'];

/** Reads the records that decide where a name leads. The zone of a managed name or of its wildcard is not looked up again. */
export async function findRecords(
  view: StoreView,
  provider: DnsProvider,
  name: string,
  signal: AbortSignal,
): Promise<Found> {
  const [row, planned] = [rowOf(view, name), managedWildcardsAbove(view, name)];
  const servedIn = async (zone: Zone): Promise<Found | undefined> => {
    const wildcard = await wildcardServing({ provider, zone, signal }, name, planned);
    if (wildcard === undefined) return undefined;
    const sets = planned.includes(wildcard.name) ? [] : await provider.read(zone, wildcard.name, signal);
    return { zone, sets: [], wildcard, inherited: valuesOf(sets, LEADING_TYPES) };
  };
  const zoneAbove = row.state === 'managed' ? undefined : rowOf(view, planned[0] ?? '').zone;
  const covered = zoneAbove && (await servedIn(zoneAbove));
  if (covered) return covered;
  const zone = row.zone ?? (await provider.findZone(name, signal));
  if (zone === undefined) return { zone, sets: [], inherited: [] };
  const sets = await provider.read(zone, name, signal);
  const mayBeServed = sets.length === 0 && zone.name !== zoneAbove?.name;
  return (mayBeServed && (await servedIn(zone))) || { zone, sets, inherited: [] };
}
