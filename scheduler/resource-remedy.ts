import { type Amounts, type Demand, reservationFlagOf, reservationFlagValueOf } from './demand.ts';
import type { NodeLoad } from './node-load.ts';

/**
 * Returns advice on which reservations to lower so that a task finds a node. If the node `closest` is given, the advice
 * names the amounts that are free there: `lower --reserve-memory to 3GiB or add a node`.
 */
export function resourceRemedy(loads: readonly NodeLoad[], amounts: Amounts, closest?: NodeLoad): string {
  const isShort = (load: NodeLoad, name: string, amount: number): boolean => load.freeOf(name) < amount;
  const short = [...amounts].filter(([name, amount]) =>
    (closest === undefined ? loads : [closest]).some((load) => isShort(load, name, amount)),
  );
  if (closest === undefined)
    return `lower ${short.map(([name]) => reservationFlagOf(name)).join(' and ')} or add a node`;
  if (short.some(([name]) => reservationFlagValueOf(name, closest.freeOf(name)) === undefined))
    return 'add a node or remove tasks';
  const lowered = short.map(
    ([name]) => `${reservationFlagOf(name)} to ${reservationFlagValueOf(name, closest.freeOf(name))}`,
  );
  return `lower ${lowered.join(' and ')} or add a node`;
}

/** Returns the node closest to fitting: the one whose scarcest resource covers the largest share of the request. */
export function closestToFitting(loads: readonly NodeLoad[], { amounts }: Demand): NodeLoad {
  const freeShare = (load: NodeLoad): number =>
    Math.min(1, ...[...amounts].map(([name, amount]) => load.freeOf(name) / amount));
  return loads.reduce((best, load) => (freeShare(load) > freeShare(best) ? load : best));
}
