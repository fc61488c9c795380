import type { StoreView } from '../../store/view.ts';
import { parentsOf, wildcardAbove } from './plan/names.ts';
import { type Found, valuesOf } from './plan/records.ts';
import { rowOf } from './plan/rows.ts';
import type { DnsProvider, Zone } from './providers/provider.ts';

const LEADING_TYPES = ['A', 'AAAA', 'CNAME'];

/** Reads the records that decide where a name leads. The zone of a managed name or of its wildcard is not looked up again. */
export async function findRecords(
  view: StoreView,
  provider: DnsProvider,
  name: string,
  signal: AbortSignal,
): Promise<Found> {
  const managed = [name, wildcardAbove(view, name) ?? '']
    .map((each) => rowOf(view, each))
    .find(({ state }) => state === 'managed');
  const zone = managed?.zone ?? (await provider.findZone(name, signal));
  if (zone === undefined) return { zone, sets: [], inherited: [] };
  const sets = await provider.read(zone, name, signal);
  if (managed || valuesOf(sets, LEADING_TYPES).length > 0) return { zone, sets, inherited: [] };
  for (const wildcard of wildcardsIn(zone, name)) {
    if (rowOf(view, wildcard).state === 'managed') break;
    const inherited = valuesOf(await provider.read(zone, wildcard, signal), LEADING_TYPES);
    if (inherited.length > 0) return { zone, sets, inherited };
  }
  return { zone, sets, inherited: [] };
}

function wildcardsIn(zone: Zone, name: string): string[] {
  return parentsOf(name)
    .map((parent) => `*.${parent}`)
    .filter((wildcard) => wildcard !== name && wildcard.endsWith(`.${zone.name}`));
}
