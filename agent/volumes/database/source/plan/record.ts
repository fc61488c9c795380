import type { ServiceId, TaskId } from '#proto/types/ids.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { chainOf, type LogSetup } from '#proto/types/volumes/database-log.ts';

/** What the data's node keeps on its disk for one generation of a database's volume. */
export interface SourceRecord {
  readonly term: number;
  /** The last term that was in effect in the server, or at which no server ran. */
  readonly appliedTerm: number;
  readonly serviceId?: ServiceId | undefined;
  /** Present if commits wait in `term`. */
  readonly waitsFor?: { readonly chainId: string; readonly taskId?: TaskId | undefined } | undefined;
  /** The chain has had its slot. A second one would hide a gap, so it never gets another. */
  readonly setup?: LogSetup | undefined;
  /** Refers to `setup`. */
  readonly isBroken?: boolean | undefined;
  /** The server's data directory, relative to the volume. */
  readonly dataSubpath?: string | undefined;
  /** The database may have something of Shoal. */
  readonly isTouched?: boolean | undefined;
}

export const NO_RECORD: SourceRecord = { term: 0, appliedTerm: 0 };

/** Returns the record after the node has seen this row. */
export function recordAfter(
  record: SourceRecord,
  volume: Pick<AssignedVolume, 'data' | 'log'>,
): SourceRecord {
  const { log } = volume;
  // The managers were restored from before the label. They claim nothing, and their next term may be any.
  if (log === undefined) return { ...record, waitsFor: undefined };
  const { term, state, taskId } = log.claim;
  const chainId = log.chain?.id;
  const waitsFor = state === 'async' || chainId === undefined ? undefined : { chainId, taskId };
  const claimed = term > record.term ? { ...record, term, waitsFor } : record;
  return { ...withReportedSetup(claimed, volume), serviceId: log.serviceId };
}

/** After a move, only the row knows what the former node has set up. */
function withReportedSetup(record: SourceRecord, volume: Pick<AssignedVolume, 'data' | 'log'>): SourceRecord {
  const { setup, isBroken } = volume.log?.source ?? {};
  if (setup === undefined || setup.chainId === record.setup?.chainId) return record;
  if (setup.chainId === chainOf(volume)?.id) return { ...record, setup, isBroken, isTouched: true };
  return record.serviceId === undefined ? { ...record, isTouched: true } : record;
}
