import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { chainOf } from '#proto/types/volumes/database-log.ts';

/** The state of the server at or before some moment. */
export interface Baseline {
  readonly position: number;
  readonly fingerprint: string;
}

/** The baselines of the standby copy and of the one that is being made, by the copy's id. */
export type Baselines = ReadonlyMap<number, Baseline | undefined>;

type Row = Pick<AssignedVolume, 'data' | 'log' | 'standby' | 'operation'>;

/** About 8 s of CPU in a replay. */
const REPLAY_BYTES_MAX = 512 * 2 ** 20;

/** Returns the baselines after the node has seen this row. `now` is its last observation of the server. */
export function baselinesAfter(
  before: Baselines,
  { standby, operation }: Row,
  now: Baseline | undefined,
): Baselines {
  const after = new Map(standby && [[standby.id, before.get(standby.id)]]);
  if (operation?.kind === 'standby')
    after.set(operation.id, operation.step === 'copy' ? now : before.get(operation.id));
  return after;
}

/** Returns the id of the standby copy if it should be renewed. So it should if the node does not know its baseline. */
export function outgrownCopyOf(
  volume: Row,
  baselines: Baselines,
  now: Baseline | undefined,
): number | undefined {
  const { standby } = volume;
  if (now === undefined || standby?.chainId === undefined || standby.chainId !== chainOf(volume)?.id)
    return undefined;
  const then = baselines.get(standby.id);
  const isFresh = then?.fingerprint === now.fingerprint && now.position - then.position < REPLAY_BYTES_MAX;
  return isFresh ? undefined : standby.id;
}
