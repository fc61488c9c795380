import { isSameStamp } from '#proto/types/volumes/rules.ts';
import type { Volume, VolumeStamp } from '#proto/types/volumes/volume.ts';
import type { SimGroup } from '../group/group.ts';

/** A reading of the leader's clock. Only readings of one era can be compared. */
export interface Moment {
  readonly atMs: number;
  readonly era: number;
}

/** Clocks show whole milliseconds. */
const ROUNDING_MS = 2;

/** Returns a function that reads the leader's clock. Another leader or a step of the clock begins an era. */
export function leaderTime(group: () => SimGroup): () => Moment {
  let last = { clock: undefined as unknown, originMs: 0, era: 0 };
  return () => {
    const clock = group().leader()?.life?.store?.clock;
    const atMs = clock?.wallMs() ?? 0;
    const originMs = atMs - (clock?.monotonicMs() ?? 0);
    if (!clock || clock !== last.clock || Math.abs(originMs - last.originMs) > ROUNDING_MS)
      last = { clock, originMs, era: last.era + 1 };
    return { atMs, era: last.era };
  };
}

/** Returns why the row does not tell of a write that was dropped with a generation. Without `atMs`, any span will do. */
export function whyUnreported(row: Volume, stamp: VolumeStamp, atMs: number | undefined): string | undefined {
  const loss = row.losses?.find((each) => isSameStamp(each.stamp, stamp));
  if (loss === undefined) return `no loss of generation ${stamp.generation} is recorded`;
  const { fromMs, untilMs = Number.POSITIVE_INFINITY } = loss;
  if (atMs === undefined || (fromMs <= atMs && atMs <= untilMs)) return undefined;
  return `it was confirmed at ${atMs}, but the loss lasts from ${fromMs} to ${untilMs}`;
}
