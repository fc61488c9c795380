import { FIRST_EPOCH } from '../ids.ts';
import type { Ancestor, Line } from './backup-state.ts';

/*
 * A restored or recovered cluster keeps its id, and begins a new line of backups. Its history is that line, and those of its
 * ancestors up to the times at which their children began.
 */

/** A cluster as the tags of its backups name it. */
export interface Writer {
  readonly clusterId: string;
  readonly epoch: number;
  readonly line?: Line;
}

type Written = Writer & { readonly atMs: number };

/** Older ones are judged by their epochs, like those that releases before 0.6.0 did not record. */
const ANCESTORS_MAX = 16;
/** From here on, an epoch is the second in which it began. */
const TIMED_EPOCH_MIN = 1_000_000_000;

export function writerOf({ clusterId, epoch, line }: Writer): Writer {
  return { clusterId, epoch, ...(line && { line }) };
}

export function isSameLine(a: Writer, b: Writer): boolean {
  return a.clusterId === b.clusterId && isNamed(a, b.epoch, b.line?.id);
}

/** Nodes of releases before 0.6.0 write no id. */
function isNamed({ epoch, line }: Writer, wantedEpoch: number, wantedId = line?.id): boolean {
  return epoch === wantedEpoch && (line === undefined || line.id === wantedId);
}

/** Returns the cluster's record of the ancestor that has written a backup. */
export function recordOf(backup: Writer, cluster: Writer): Ancestor | undefined {
  if (backup.clusterId !== cluster.clusterId) return undefined;
  return cluster.line?.ancestors.find(({ epoch, id }) => isNamed(backup, epoch, id));
}

/** Whether a backup is older than all recorded ancestors, so that its writer may be one. */
export function isUnrecorded(backup: Writer, cluster: Writer): boolean {
  return backup.clusterId === cluster.clusterId && backup.epoch < oldestEpochOf(cluster);
}

function oldestEpochOf({ epoch, line }: Writer): number {
  return line?.ancestors.at(-1)?.epoch ?? epoch;
}

/** Returns when an epoch had begun; Infinity if its number does not tell. */
export function startOfEpoch(epoch: number): number {
  return epoch < TIMED_EPOCH_MIN ? Number.POSITIVE_INFINITY : (epoch + 1) * 1_000;
}

/** Whether a backup belongs to a cluster's history. */
export function isOfCluster(backup: Written, cluster: Writer): boolean {
  if (isSameLine(backup, cluster)) return true;
  const record = recordOf(backup, cluster);
  if (record !== undefined) return backup.atMs <= (record.untilMs ?? Number.POSITIVE_INFINITY);
  return isUnrecorded(backup, cluster) && backup.atMs <= startOfEpoch(oldestEpochOf(cluster));
}

/** Returns the ancestors of a cluster that continues `parent`. */
export function ancestorsAfter(
  { epoch, line }: Pick<Writer, 'epoch' | 'line'>,
  stateAtMs: number,
): Ancestor[] {
  return [{ epoch, ...(line && { id: line.id }), stateAtMs }, ...(line?.ancestors ?? [])].slice(
    0,
    ANCESTORS_MAX,
  );
}

/** Returns the line of a cluster that may write from this time on, and so takes no later backups of its ancestors. */
export function partedAt(line: Line, untilMs: number): Line {
  return { ...line, ancestors: line.ancestors.map((ancestor) => ({ untilMs, ...ancestor })) };
}

export function lineName({ epoch, id }: Pick<Ancestor, 'epoch' | 'id'>): string {
  if (id !== undefined) return `line ${id}`;
  return epoch <= FIRST_EPOCH ? 'the original cluster' : `epoch ${epoch}`;
}

export function writerName({ epoch, line }: Writer): string {
  return lineName({ epoch, ...(line && { id: line.id }) });
}

/** Returns the value of the tag `ancestors`. restic separates tags by commas. Release 0.6.0 needs the last colon. */
export function formatAncestors(ancestors: readonly Ancestor[]): string {
  return ancestors
    .map(({ epoch, id, stateAtMs, untilMs }) => [epoch, id, stateAtMs, untilMs, ''].join(':'))
    .join('+');
}

export function parseAncestors(tag = ''): Ancestor[] {
  return tag.split('+').flatMap((text) => {
    const [, epoch, id, state, until] = /^(\d{1,10}):(\w*):(\d{1,15}):(\d{0,15}):/.exec(text) ?? [];
    if (epoch === undefined) return [];
    return {
      epoch: Number(epoch),
      ...(id && { id }),
      stateAtMs: Number(state),
      ...(until && { untilMs: Number(until) }),
    };
  });
}
