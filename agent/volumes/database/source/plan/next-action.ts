import { sameValue } from '#proto/types/same-value.ts';
import type { LogChain, LogSetup } from '#proto/types/volumes/database-log.ts';
import type { ServerFacts, ServerProgress } from '../server.ts';
import type { Places } from './places.ts';
import type { SourceRecord } from './record.ts';

/** What the node knows of a server at one moment. */
export interface Observation {
  readonly facts: ServerFacts;
  readonly progress: ServerProgress;
  /** Absent with `obstacle`, if that concerns them. */
  readonly places?: Places | undefined;
  /** Why the log cannot be followed. */
  readonly obstacle?: string | undefined;
  readonly isOverfull: boolean;
}

export interface SourceGoal {
  readonly chain: Pick<LogChain, 'id' | 'isClosed'> | undefined;
  /** The record or the row says that commits wait. */
  readonly isClaimed: boolean;
  /** For a chain that has no setup yet. */
  readonly password: string;
}

export type SourceAction =
  | { readonly kind: 'clean' }
  | { readonly kind: 'drop'; readonly which: 'others' | 'all' }
  | { readonly kind: 'set-up'; readonly password: string; readonly addsSlot: boolean }
  | { readonly kind: 'store'; readonly record: SourceRecord };

const RETAINED_BYTES_MAX = 4 * 2 ** 30;
/** Dropping a slot that keeps only a segment or two frees nothing. */
const RETAINED_BYTES_MIN = 32 * 2 ** 20;

/** Whether a slot keeps so much log that the disk is in danger. */
export function isOverfull(retainedBytes: number, freeBytes: number): boolean {
  return retainedBytes >= Math.min(RETAINED_BYTES_MAX, Math.max(RETAINED_BYTES_MIN, freeBytes / 2));
}

/** Returns the next change of the database or the record. No slot goes while commits wait, because they would wait forever. */
export function nextAction(
  record: SourceRecord,
  { chain, isClaimed, password }: SourceGoal,
  seen: Observation & { readonly isClean: boolean },
): SourceAction | undefined {
  const { facts, progress } = seen;
  if (chain === undefined) return isClaimed || seen.isClean ? undefined : { kind: 'clean' };
  if (facts.hasOtherSlots && !isClaimed) return { kind: 'drop', which: 'others' };
  const known = record.setup?.chainId === chain.id ? record.setup : undefined;
  const isUseless = progress.slot === undefined || (seen.isOverfull && !isClaimed);
  if (known && isUseless && !record.isBroken) return { kind: 'store', record: { ...record, isBroken: true } };
  const isBroken = known !== undefined && record.isBroken === true;
  if (facts.hasSlot && (isBroken || isUseless) && !isClaimed) return { kind: 'drop', which: 'all' };
  if (isBroken || chain.isClosed) return undefined;
  return setupAction(record, { chainId: chain.id, password: known?.password ?? password }, seen);
}

function setupAction(
  record: SourceRecord,
  { chainId, password }: Pick<LogSetup, 'chainId' | 'password'>,
  { facts, places, obstacle }: Observation,
): SourceAction | undefined {
  if (obstacle !== undefined || places === undefined) return undefined;
  const { volumes, dataSubpath, logPlace } = places;
  if (!record.isTouched || record.dataSubpath !== dataSubpath)
    return { kind: 'store', record: { ...record, isTouched: true, dataSubpath } };
  if (!facts.isSetUp || !facts.hasSlot) return { kind: 'set-up', password, addsSlot: !facts.hasSlot };
  const setup = { chainId, port: facts.port, password, dataPath: facts.dataPath, volumes, logPlace };
  return sameValue(setup, record.setup)
    ? undefined
    : { kind: 'store', record: { ...record, setup, isBroken: undefined } };
}
